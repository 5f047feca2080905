//! Runs a case on the model and on real servers, comparing them after every step.

use std::time::{Duration, Instant};

use sim::stand::{Answer, Picture, Stand};

use crate::lab::Lab;
use crate::script::{Case, Line, Real};

/// The time allowed for the real servers to reach the model's state.
const PATIENCE: Duration = Duration::from_secs(15);
const LOOK_EVERY: Duration = Duration::from_millis(25);
/// How long the states must keep matching, to catch late changes.
const STAYS: Duration = Duration::from_millis(400);
pub(crate) const SERVERS: u32 = 3;

/// A mismatch between the model and the servers, or a harness error.
#[derive(Debug)]
pub struct Failed {
    /// The line of the script.
    pub at: String,
    /// What differs.
    pub why: String,
}

/// Runs a case from fresh servers.
pub async fn run(lab: &mut Lab, case: &Case) -> Result<(), Failed> {
    let fresh = "setup";
    lab.reset().await.map_err(|why| failed(fresh, why))?;
    let mut stand = Stand::new(SERVERS);
    same(lab, &mut stand, fresh, Duration::ZERO).await?;
    for (number, (text, line)) in case.lines.iter().enumerate() {
        let ends = number + 1 == case.lines.len();
        let stays = match line {
            Line::Expect(_) => STAYS,
            Line::Step(_) | Line::Real(_) if ends => STAYS,
            Line::Step(_) | Line::Real(_) => Duration::ZERO,
        };
        one(lab, &mut stand, text, line).await?;
        same(lab, &mut stand, text, stays).await?;
        if let Line::Expect(words) = line {
            let picture = stand.picture().to_string();
            if !picture.contains(words) {
                return Err(failed(text, format!("not found in snapshot:\n{picture}")));
            }
        }
    }
    Ok(())
}

fn failed(at: &str, why: String) -> Failed {
    Failed {
        at: at.to_owned(),
        why,
    }
}

async fn one(lab: &mut Lab, stand: &mut Stand, text: &str, line: &Line) -> Result<(), Failed> {
    match line {
        Line::Expect(_) => Ok(()),
        Line::Real(real) => ask(lab, real).await.map_err(|why| failed(text, why)),
        Line::Step(step) => {
            let model = stand.step(step);
            let server: Answer = lab.step(step).await.map_err(|why| failed(text, why))?;
            match model == server {
                true => Ok(()),
                false => Err(failed(
                    text,
                    format!("{step:?}: the model returned {model:?}, the server {server:?}"),
                )),
            }
        }
    }
}

async fn same(lab: &mut Lab, stand: &mut Stand, text: &str, stays: Duration) -> Result<(), Failed> {
    let model = stand.picture();
    let begun = Instant::now();
    let mut since: Option<Instant> = None;
    loop {
        let server = lab.picture().await.map_err(|why| failed(text, why))?;
        if server == model {
            let since = *since.get_or_insert_with(Instant::now);
            if since.elapsed() >= stays {
                return Ok(());
            }
        } else if since.take().is_some() || begun.elapsed() > PATIENCE {
            return Err(failed(text, differ(lab, &model, &server)));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

fn differ(lab: &Lab, model: &Picture, server: &Picture) -> String {
    format!(
        "the model\n{model}the server\n{server}  clients: {}",
        lab.told()
    )
}

async fn ask(lab: &mut Lab, real: &Real) -> Result<(), String> {
    let (what, wanted, found) = match real {
        Real::Variable(of, variable, value) => {
            let found = lab.value(*of, &format!("SELECT {variable}")).await?;
            (variable.clone(), value.clone(), found)
        }
        Real::Status(of, status, value) => {
            let found = lab.status(*of, status).await?;
            (status.clone(), value.clone(), found)
        }
        Real::InUse {
            of,
            before_last,
            set,
        } => {
            let found = lab.in_use(*of, *before_last)?;
            let wanted = set.is_on().to_string();
            ("the in-use flag".to_owned(), wanted, found.to_string())
        }
        Real::PreviousEmpty(of, wanted) => {
            let found = lab.logged(*of)?.is_empty();
            let what = "no GTID in its binlogs".to_owned();
            (what, wanted.to_string(), found.to_string())
        }
    };
    match wanted == found {
        true => Ok(()),
        false => Err(format!("{what} is {found}, expected {wanted}")),
    }
}
