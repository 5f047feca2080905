//! `cargo xtask dist`

use std::process::ExitCode;

use xtask::dist::{self, Options};

use super::TaskResult;

pub(crate) fn run(options: &Options) -> TaskResult {
    for path in dist::build(options)? {
        println!("wrote {}", path.display());
    }
    Ok(ExitCode::SUCCESS)
}
