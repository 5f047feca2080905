//! `cargo xtask tidy`

use std::process::ExitCode;

use host::project_root;

use super::TaskResult;

pub(crate) fn run() -> TaskResult {
    let findings = crate::tidy::tidy(&project_root())?;
    for finding in &findings {
        println!("{finding}");
    }
    match findings.len() {
        0 => {
            println!("tidy");
            Ok(ExitCode::SUCCESS)
        }
        count => {
            println!("not tidy: {count} findings");
            Ok(ExitCode::FAILURE)
        }
    }
}
