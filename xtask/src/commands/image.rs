//! `cargo xtask image …`

use std::process::ExitCode;

use clap::{Args, Subcommand};
use testbed::cluster::Cluster;
use testbed::host::Progress;
use testbed::image;

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Build a MySQL test image and print the path of its archive.
    Mysql {
        /// The MySQL series.
        #[arg(value_enum, default_value_t)]
        series: image::MysqlImage,
        /// Unpack the image and print the path of its root file system instead.
        #[arg(long)]
        root: bool,
    },
    /// Build katazuke and load it into the running cluster.
    Load,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let progress = Progress::stderr();
    match arguments.action {
        Action::Mysql { series, root } => {
            let path = if root {
                image::mysql_root(series, &progress)?
            } else {
                series.archive(&progress)?
            };
            println!("{}", path.display());
        }
        Action::Load => {
            image::build_katazuke(image::BuildProfile::Debug)?;
            progress.step("built");
            image::load_katazuke(&Cluster::attach()?, image::BuildProfile::Debug)?;
            progress.step(&format!("loaded as {}", image::KATAZUKE));
        }
    }
    Ok(ExitCode::SUCCESS)
}
