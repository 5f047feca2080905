//! `cargo xtask test`

use std::process::ExitCode;

use clap::Args;
use testbed::image::MysqlImage;
use xtask::tests::{Scope, Tier, all_passed, run_tiers, table};

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run only this tier; may be repeated.
    #[arg(long = "tier", value_enum)]
    tiers: Vec<Tier>,
    /// Run every test, not only the selection that CI runs. Takes hours without --tier.
    #[arg(long)]
    full: bool,
    /// The MySQL series for the mysqld, conformance and end-to-end tests.
    #[arg(long, value_enum, default_value_t, env = MysqlImage::ENV_VAR)]
    mysql: MysqlImage,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let scope = if arguments.full {
        Scope::Full
    } else {
        Scope::Quick
    };
    let reports = run_tiers(&arguments.tiers, scope, arguments.mysql)?;
    println!("\n{}", table(&reports));
    Ok(if all_passed(&reports) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
