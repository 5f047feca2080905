//! `cargo xtask test`: runs the test tiers, cheapest first. A missing prerequisite
//! is a failure; steps are neither skipped nor retried.

mod plan;
mod report;
mod step;
mod tier;

use std::time::Instant;

pub use crate::process::StepError;
pub use report::{StepReport, all_passed, table};
pub use tier::{Scope, Tier};

use step::Step;
use testbed::cluster;
use testbed::host::{HostError, check_prerequisites};
use testbed::image::MysqlImage;
use testbed::terminal::Terminal;

/// Runs the named tiers, or all tiers if none is named. Continues after a failed step.
pub fn run_tiers(
    tiers: &[Tier],
    scope: Scope,
    mysql: MysqlImage,
) -> Result<Vec<StepReport>, HostError> {
    let steps = plan::plan(tiers, scope);
    let needs_kubernetes = steps.iter().any(|(tier, _)| tier.needs_kubernetes());
    if needs_kubernetes {
        check_prerequisites()?;
    }
    let mut terminal = Terminal::new();
    let reports = steps
        .iter()
        .map(|(tier, step)| run_step(*tier, step, mysql, &mut terminal))
        .collect();
    // A failed demo or drill leaves its cluster running.
    if needs_kubernetes && let Err(error) = cluster::down() {
        terminal.log(&StepError::from(error).to_string());
    }
    Ok(reports)
}

fn run_step(tier: Tier, step: &Step, mysql: MysqlImage, terminal: &mut Terminal) -> StepReport {
    let title = step.title;
    terminal.log(&format!("──── {tier}: {title}"));
    let started = Instant::now();
    let result = step.run(mysql);
    let seconds = started.elapsed().as_secs_f64();
    let outcome = match &result {
        Ok(()) => "passed".to_owned(),
        Err(error) => format!("FAILED: {error}"),
    };
    terminal.log(&format!("──── {tier}: {title}: {outcome} ({seconds:.0} s)"));
    StepReport {
        tier,
        title,
        result,
        seconds,
    }
}
