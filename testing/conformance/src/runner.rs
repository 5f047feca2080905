//! Runs a case on the model and on real servers, comparing them after every step.

use std::time::{Duration, Instant};

use sim::scripted::{ClusterSnapshot, ModelServers, StepResult};

use crate::script::{Case, ScriptLine, ServerCheck};
use crate::servers::RealServers;

/// The time allowed for the real servers to reach the model's state.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// How long the states must keep matching, to catch late changes.
const STABILITY_WINDOW: Duration = Duration::from_millis(400);
pub(crate) const SERVER_COUNT: u32 = 3;

/// A mismatch between the model and the servers, or a harness error.
#[derive(Debug)]
pub struct CaseFailure {
    /// The line of the script.
    pub at: String,
    /// What differs.
    pub why: String,
}

/// Runs a case from fresh servers.
pub async fn run(lab: &mut RealServers, case: &Case) -> Result<(), CaseFailure> {
    let fresh = "setup";
    lab.reset().await.map_err(|why| case_failure(fresh, why))?;
    let mut stand = ModelServers::new(SERVER_COUNT);
    wait_for_match(lab, &mut stand, fresh, Duration::ZERO).await?;
    for (number, (text, line)) in case.lines.iter().enumerate() {
        let ends = number + 1 == case.lines.len();
        let stays = match line {
            ScriptLine::Expect(_) => STABILITY_WINDOW,
            ScriptLine::Step(_) | ScriptLine::ServerCheck(_) if ends => STABILITY_WINDOW,
            ScriptLine::Step(_) | ScriptLine::ServerCheck(_) => Duration::ZERO,
        };
        run_line(lab, &mut stand, text, line).await?;
        wait_for_match(lab, &mut stand, text, stays).await?;
        if let ScriptLine::Expect(words) = line {
            let picture = stand.snapshot().to_string();
            if !picture.contains(words) {
                return Err(case_failure(
                    text,
                    format!("not found in snapshot:\n{picture}"),
                ));
            }
        }
    }
    Ok(())
}

fn case_failure(at: &str, why: String) -> CaseFailure {
    CaseFailure {
        at: at.to_owned(),
        why,
    }
}

async fn run_line(
    lab: &mut RealServers,
    stand: &mut ModelServers,
    text: &str,
    line: &ScriptLine,
) -> Result<(), CaseFailure> {
    match line {
        ScriptLine::Expect(_) => Ok(()),
        ScriptLine::ServerCheck(real) => run_server_check(lab, real)
            .await
            .map_err(|why| case_failure(text, why)),
        ScriptLine::Step(step) => {
            let model = stand.step(step);
            let server: StepResult = lab
                .step(step)
                .await
                .map_err(|why| case_failure(text, why))?;
            if model == server {
                Ok(())
            } else {
                Err(case_failure(
                    text,
                    format!("{step:?}: the model returned {model:?}, the server {server:?}"),
                ))
            }
        }
    }
}

async fn wait_for_match(
    lab: &mut RealServers,
    stand: &mut ModelServers,
    text: &str,
    stays: Duration,
) -> Result<(), CaseFailure> {
    let model = stand.snapshot();
    let begun = Instant::now();
    let mut since: Option<Instant> = None;
    loop {
        let server = lab
            .snapshot()
            .await
            .map_err(|why| case_failure(text, why))?;
        if server == model {
            let since = *since.get_or_insert_with(Instant::now);
            if since.elapsed() >= stays {
                return Ok(());
            }
        } else if since.take().is_some() || begun.elapsed() > CONVERGENCE_TIMEOUT {
            return Err(case_failure(text, describe_mismatch(lab, &model, &server)));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn describe_mismatch(
    lab: &RealServers,
    model: &ClusterSnapshot,
    server: &ClusterSnapshot,
) -> String {
    format!(
        "the model\n{model}the server\n{server}  clients: {}",
        lab.client_results()
    )
}

async fn run_server_check(lab: &mut RealServers, real: &ServerCheck) -> Result<(), String> {
    let (what, wanted, found) = match real {
        ServerCheck::Variable(of, variable, value) => {
            let found = lab.query_value(*of, &format!("SELECT {variable}")).await?;
            (variable.clone(), value.clone(), found)
        }
        ServerCheck::Status(of, status, value) => {
            let found = lab.global_status(*of, status).await?;
            (status.clone(), value.clone(), found)
        }
        ServerCheck::InUse {
            of,
            before_last,
            set,
        } => {
            let found = lab.is_binlog_in_use(*of, *before_last)?;
            let wanted = set.is_on().to_string();
            ("the in-use flag".to_owned(), wanted, found.to_string())
        }
        ServerCheck::PreviousEmpty(of, wanted) => {
            let found = lab.binlog_gtids(*of)?.is_empty();
            let what = "no GTID in its binlogs".to_owned();
            (what, wanted.to_string(), found.to_string())
        }
    };
    if wanted == found {
        Ok(())
    } else {
        Err(format!("{what} is {found}, expected {wanted}"))
    }
}
