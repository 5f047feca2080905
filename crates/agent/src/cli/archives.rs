//! `katazuke agent archive`: inspects and deletes rollback archives through `kubectl exec`.
//!
//! Runs as a separate process; the agent notices changes on its next refresh. Standard output
//! carries only the result. Exit codes are defined in [`wire::archive_exit`].

use std::{
    fs::File,
    io::{self, BufReader, BufWriter},
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{Args, Subcommand};
use gtid::GtidSet;
use wire::{RollbackArchiveListing, archive_exit, layout};

use crate::volume::archive::{list_with_files, removal, text::Printer};

/// Manage saved rolled-back transactions.
#[derive(Debug, Args)]
pub struct ArchiveCommand {
    /// Directory that holds the agent's state.
    #[arg(long, global = true, default_value = layout::AGENT_DIR)]
    agent_dir: PathBuf,
    #[command(subcommand)]
    subcommand: ArchiveSubcommand,
}

#[derive(Debug, Subcommand)]
enum ArchiveSubcommand {
    /// List rollback archives and their files as JSON, oldest first.
    List,
    /// Print an archive's transactions as statements and rows.
    Show {
        /// Archive name.
        name: String,
    },
    /// Write a binary log or relay log from an archive to standard output.
    Raw {
        /// Archive name.
        name: String,
        /// File name. Optional if the archive has only one file.
        file: Option<String>,
    },
    /// Permanently delete an archive. It may hold the only copy of its transactions.
    Drop {
        /// Archive name.
        name: String,
        /// The archive's GTID set. Nothing is deleted unless it matches.
        #[arg(long)]
        gtids: GtidSet,
    },
}

/// An exit code and an error message.
struct CliError(u8, String);

impl From<io::Error> for CliError {
    fn from(error: io::Error) -> Self {
        Self(archive_exit::FAILED, error.to_string())
    }
}

/// Runs an `archive` subcommand.
pub fn run_archive_command(command: &ArchiveCommand) -> ExitCode {
    let agent_dir = &command.agent_dir;
    let archive_dir = agent_dir.join("archive");
    let done = match &command.subcommand {
        ArchiveSubcommand::List => list_archives(&archive_dir),
        ArchiveSubcommand::Show { name } => show_archive(&archive_dir, name),
        ArchiveSubcommand::Raw { name, file } => {
            print_archive_file(&archive_dir, name, file.as_deref())
        }
        ArchiveSubcommand::Drop { name, gtids } => {
            delete_archive(agent_dir, &archive_dir, name, gtids)
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(CliError(code, message)) => {
            eprintln!("{message}");
            ExitCode::from(code)
        }
    }
}

fn list_archives(archive_dir: &Path) -> Result<(), CliError> {
    let listings = list_with_files(archive_dir)?;
    serde_json::to_writer(io::stdout(), &listings).map_err(io::Error::from)?;
    println!();
    Ok(())
}

fn find_archive(archive_dir: &Path, name: &str) -> Result<RollbackArchiveListing, CliError> {
    let mut all = list_with_files(archive_dir)?.into_iter();
    all.find(|listing| listing.archive.name == name)
        .ok_or_else(|| CliError(archive_exit::NOT_FOUND, format!("archive {name} not found")))
}

fn show_archive(archive_dir: &Path, name: &str) -> Result<(), CliError> {
    let RollbackArchiveListing { archive, files } = find_archive(archive_dir, name)?;
    let mut printer = Printer::new(BufWriter::new(io::stdout().lock()), archive.gtids);
    for file in &files {
        File::open(archive_dir.join(name).join(file))
            .and_then(|log| printer.print_log(BufReader::new(log)))
            .map_err(|error| io::Error::other(format!("failed to print {file}: {error}")))?;
    }
    let missing = printer.finish()?;
    if missing.is_empty() {
        return Ok(());
    }
    let message = format!(
        "the output lacks all or part of the transactions {missing}; to decode them locally, add \
         --raw and pipe the file into mysqlbinlog --base64-output=decode-rows -vv -"
    );
    Err(CliError(archive_exit::FAILED, message))
}

fn print_archive_file(archive_dir: &Path, name: &str, file: Option<&str>) -> Result<(), CliError> {
    let RollbackArchiveListing { archive, files } = find_archive(archive_dir, name)?;
    let file = match (file, files.as_slice()) {
        (None, [only]) => only,
        (None, _) => {
            let message = format!("specify one of the archive's files: {}", files.join(", "));
            return Err(CliError(archive_exit::NOT_FOUND, message));
        }
        // Accept only listed files, to prevent path traversal.
        (Some(named), _) => files.iter().find(|file| *file == named).ok_or_else(|| {
            let message = format!(
                "archive {name} has no file {named}; available files: {}",
                files.join(", ")
            );
            CliError(archive_exit::NOT_FOUND, message)
        })?,
    };
    let mut content = File::open(archive_dir.join(archive.name).join(file))?;
    io::copy(&mut content, &mut io::stdout().lock())?;
    Ok(())
}

fn delete_archive(
    agent_dir: &Path,
    archive_dir: &Path,
    name: &str,
    gtids: &GtidSet,
) -> Result<(), CliError> {
    match removal::remove_archive(agent_dir, archive_dir, name, gtids, None) {
        Ok(Some(_dropped)) => Ok(()),
        Ok(None) => Err(CliError(
            archive_exit::NOT_FOUND,
            format!("archive {name} not found"),
        )),
        Err(error) => Err(CliError(archive_exit::FAILED, error.to_string())),
    }
}
