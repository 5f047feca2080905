//! `cargo xtask generate`

use std::process::ExitCode;

use clap::Args;
use testbed::host::project_root;
use xtask::generate;

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Fail if a file is out of date, without writing it.
    #[arg(long)]
    check: bool,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let root = project_root();
    if !arguments.check {
        for path in generate::generate(&root)? {
            println!("wrote {}", path.display());
        }
        return Ok(ExitCode::SUCCESS);
    }
    let stale = generate::stale_paths(&root)?;
    for path in &stale {
        println!(
            "{} is out of date; run `cargo xtask generate`",
            path.display()
        );
    }
    Ok(if stale.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
