//! The workload behind `katazuke verify`. It writes to a MySQL endpoint, records the outcome of
//! each write, and checks that every server has the acknowledged ones. It is independent of the
//! operator and works with any MySQL cluster.
//!
//! `writer` and `append` produce a `history`, and `read` fetches each server's rows. `check`,
//! `forks` and `gap` analyze them for the `report`. A write is never retried under the same ID, so
//! an unknown outcome stays unknown.

mod append;
mod ask;
mod check;
mod connect;
mod final_read;
mod forks;
mod gap;
mod keep;
mod options;
mod read;
mod record;
mod report;
mod run;
mod tables;
mod text;
mod writer;

use std::process::ExitCode;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

pub use ask::{AskError, chain};
pub use check::{Term, Verdict, terms};
pub use connect::{Account, Address, Endpoint, MYSQL_PORT, Patience, Tls};
pub use final_read::read_everywhere;
pub use forks::{Fork, forks};
pub use gap::{Gap, good_probes, longest_without_write, write_gap};
pub use keep::{KeepError, Keeper, More, keep_record, read_as_far, read_record};
pub use options::{Options, OptionsError, Output};
pub use read::{Entry, Reading, read_back};
pub use record::{Answer, Attempt, History, Line, Link, PROBE, RecordError};
pub use report::{Acknowledger, Copy, Instance, LostWrite, Outcome, Report, Standing, judge};
pub use run::{VerifyError, verify};
pub use tables::{Logs, Place, Tables, make_anew, make_set, remove};
pub use writer::{Work, write};

/// Exit codes are documented in docs/verify.md and must not be reassigned. clap uses 2 for usage
/// errors.
const NOT_BEGUN: u8 = 1;
const BROKEN: u8 = 3;
const UNCLEAR: u8 = 4;

/// Runs `katazuke verify`.
pub fn main(options: &Options) -> ExitCode {
    // Select one crypto provider for both libraries that use TLS. An error means that the caller
    // has already installed one.
    let _set = rustls::crypto::ring::default_provider().install_default();
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("failed to start the async runtime: {error}");
            return ExitCode::from(NOT_BEGUN);
        }
    };
    let code = runtime.block_on(until_told(options));
    // Connections to a dead server would delay the exit by minutes.
    runtime.shutdown_background();
    ExitCode::from(code)
}

/// The first signal stops writing and starts verification. The second one aborts the run.
async fn until_told(options: &Options) -> u8 {
    let signals = (
        signal(SignalKind::interrupt()),
        signal(SignalKind::terminate()),
    );
    let (Ok(mut interrupt), Ok(mut terminate)) = signals else {
        eprintln!("failed to install signal handlers");
        return NOT_BEGUN;
    };
    let (stop, stopped) = watch::channel(false);
    let told = async {
        if options.check.is_none() {
            eprintln!(
                "writing to {}:{} for {} s; press Ctrl-C to stop early and verify",
                options.host, options.port, options.seconds
            );
            either(&mut interrupt, &mut terminate).await;
            eprintln!("stopping writes and verifying; press Ctrl-C again to abort");
            let _ = stop.send(true);
        }
        either(&mut interrupt, &mut terminate).await;
    };
    tokio::select! {
        report = verify(options, stopped) => match report {
            Ok(report) => say(options.output, report),
            Err(error) => {
                eprintln!("{}", ask::chain(&error));
                NOT_BEGUN
            }
        },
        () = told => {
            eprintln!("aborted without a report; the test tables were not dropped");
            UNCLEAR
        }
    }
}

async fn either(interrupt: &mut Signal, terminate: &mut Signal) {
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
}

fn say(output: Output, report: Report) -> u8 {
    let code = match report.outcome {
        Outcome::Kept => 0,
        Outcome::Broken => BROKEN,
        Outcome::Unclear => UNCLEAR,
    };
    let report = report.shortened();
    match output {
        Output::Text => print!("{report}"),
        Output::Json => match serde_json::to_string_pretty(&report) {
            Ok(text) => println!("{text}"),
            Err(error) => eprintln!("failed to serialize the report: {error}"),
        },
    }
    code
}

/// Returns microseconds since the Unix epoch, the time base shared by histories and fault
/// injectors.
pub fn wall_micros() -> u64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.map_or(0, |since| {
        u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
    })
}
