//! `cargo xtask test`

use std::process::ExitCode;

use clap::Args;
use testbed::image::MysqlImage;
use xtask::tests::{self, Scope, Selection, Tier};

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run only this tier; may be repeated.
    #[arg(long = "tier", value_enum)]
    tiers: Vec<Tier>,
    /// Run every test, not only the selection that CI runs. Takes hours without --tier.
    #[arg(long)]
    full: bool,
    /// Run only this step, named as in --list; may be repeated.
    #[arg(long = "step", value_name = "NAME")]
    steps: Vec<String>,
    /// Show the selected steps and their results on the current source tree, and run nothing.
    #[arg(long, conflicts_with = "resume")]
    list: bool,
    /// Run only the selected steps that have not passed on the current source tree.
    #[arg(long)]
    resume: bool,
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
    let selection = Selection {
        scope,
        tiers: &arguments.tiers,
        names: &arguments.steps,
    };
    if arguments.list {
        tests::list(selection, arguments.mysql)?;
        return Ok(ExitCode::SUCCESS);
    }
    let passed = if arguments.resume {
        tests::resume(selection, arguments.mysql)?
    } else {
        tests::run(selection, arguments.mysql)?
    };
    Ok(if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
