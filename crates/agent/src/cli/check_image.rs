//! `agent check-image`: reports an image's MySQL version and whether it accepts my.cnf. The
//! operator runs it in a Pod without data before it changes the image of any instance.

use std::{
    fs, io,
    path::PathBuf,
    process::{Command, ExitCode},
};

use clap::Args;
use server::option_file::OptionFile;
use wire::ImageCheckResult;

use crate::mysqld::child::ProcessManager;
use crate::mysqld::config_validation::run_validation;
use crate::mysqld::my_cnf;
use crate::mysqld::settings::parse_version;
use crate::options::Options;

/// The agent's plugins, and those that an administrator may have installed with SQL.
const POSSIBLE_PLUGINS: [&str; 5] = [
    "clone",
    "rpl_semi_sync",
    "connection_control",
    "rewriter",
    "validate_password",
];

/// Arguments of `agent check-image`.
#[derive(Debug, Clone, Args)]
pub struct CheckImageOptions {
    #[command(flatten)]
    agent: Options,
    /// File for the result, in JSON.
    #[arg(long, default_value = "/dev/termination-log")]
    output: PathBuf,
}

/// Fails only if the check could not be completed.
pub fn check_image(options: &CheckImageOptions) -> ExitCode {
    logs::init(&options.agent.log);
    let written = check(&options.agent).and_then(|mut result| {
        if let Some(error) = &mut result.error {
            while error.len() > wire::MESSAGE_BYTES_MAX {
                error.pop();
            }
        }
        fs::write(&options.output, serde_json::to_vec(&result)?)
    });
    match written {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "failed to check the image");
            ExitCode::FAILURE
        }
    }
}

fn check(options: &Options) -> io::Result<ImageCheckResult> {
    let version = match read_version(options) {
        Ok(version) => Some(version),
        Err(error) => {
            let error = Some(format!("failed to run mysqld --version: {error}"));
            return Ok(ImageCheckResult {
                version: None,
                error,
            });
        }
    };
    let file = OptionFile::parse(&my_cnf::read_mounted(options)?.unwrap_or_default());
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let error = runtime.block_on(async {
        let children = ProcessManager::start_reaper()?;
        let plugins = POSSIBLE_PLUGINS.map(str::to_owned);
        run_validation(options, &children, &file, &plugins)
            .await
            .map_err(io::Error::other)
    })?;
    Ok(ImageCheckResult { version, error })
}

/// Must run before the reaper starts.
fn read_version(options: &Options) -> io::Result<String> {
    let output = Command::new(&options.mysqld)
        .args(["--no-defaults", "--version"])
        .output()?;
    parse_version(&String::from_utf8_lossy(&output.stdout)).ok_or_else(|| {
        let stderr = String::from_utf8_lossy(&output.stderr);
        io::Error::other(format!("{} {}", output.status, stderr.trim()))
    })
}
