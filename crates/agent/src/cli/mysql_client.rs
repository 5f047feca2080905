//! `katazuke agent mysql`: runs the `mysql` client as the application, administrator or reader.
//!
//! The password comes from the mounted Secret or the run directory. It is passed in an anonymous
//! in-memory file, so it does not appear in arguments, the environment or logs.

use std::{
    fs::{File, Permissions},
    io::{self, Write},
    os::{
        fd::AsRawFd,
        unix::{fs::PermissionsExt, process::CommandExt},
    },
    path::{Path, PathBuf},
    process::{Command, ExitCode},
};

use clap::Args;
use wire::layout;

use crate::mysqld::credentials::Credentials;
use crate::options::{ADMIN_PASSWORD_FILE, READER_PASSWORD_FILE, SOCKET_FILE};
use crate::sql::accounts::{ADMIN_USER, READER_USER};

/// Run the mysql client on this instance.
#[derive(Debug, Args)]
pub struct MysqlClientCommand {
    /// Mount path of the application Secret.
    #[arg(long, default_value = layout::APP_DIR)]
    app_dir: PathBuf,
    /// Directory that contains mysqld's socket.
    #[arg(long, default_value = layout::RUN_DIR)]
    run_dir: PathBuf,
    /// Log in as the administrator instead of the application.
    #[arg(long)]
    admin: bool,
    /// Log in with an account that can read all databases and change none.
    #[arg(long, conflicts_with = "admin")]
    read_only: bool,
    /// Client executable to run.
    #[arg(long, default_value = "mysql")]
    client: PathBuf,
    /// Arguments for the client.
    #[arg(last = true)]
    arguments: Vec<String>,
}

/// Replaces this process with the `mysql` client. Returns only on failure.
pub fn run_mysql_client(command: &MysqlClientCommand) -> ExitCode {
    let MysqlClientCommand {
        app_dir,
        run_dir,
        admin,
        read_only,
        client,
        arguments,
    } = command;
    let account = if *admin {
        local_credentials(ADMIN_USER, &run_dir.join(ADMIN_PASSWORD_FILE))
    } else if *read_only {
        local_credentials(READER_USER, &run_dir.join(READER_PASSWORD_FILE))
    } else {
        Credentials::read(app_dir).map_err(|error| format!("{error}: {}", app_dir.display()))
    };
    let options = match account {
        Ok(account) => account.client_options(&run_dir.join(SOCKET_FILE)),
        Err(error) => {
            eprintln!("{error}");
            return ExitCode::FAILURE;
        }
    };
    let file = match create_memory_file(&options) {
        Ok(file) => file,
        Err(error) => {
            eprintln!("failed to create the in-memory client option file: {error}");
            return ExitCode::FAILURE;
        }
    };
    let error = exec_client(client, &file, arguments);
    if error.kind() == io::ErrorKind::NotFound {
        eprintln!("the MySQL image has no {}", client.display());
        return ExitCode::from(wire::EXIT_NO_MYSQL_CLIENT);
    }
    eprintln!("failed to run {}: {error}", client.display());
    ExitCode::FAILURE
}

/// Uses the password generated at the last start. Selects no default database, so that a dump
/// without `USE` cannot be loaded into the system schema.
fn local_credentials(user: &str, file: &Path) -> Result<Credentials, String> {
    let password = std::fs::read_to_string(file).map_err(|error| {
        format!(
            "mysqld has not been started in this Pod yet; failed to read {}: {error}",
            file.display()
        )
    })?;
    Ok(Credentials::new(user, &password, ""))
}

/// Returns only on failure.
fn exec_client(client: &Path, options: &File, arguments: &[String]) -> io::Error {
    // `--defaults-file` also makes the client ignore the image's option files in /etc.
    let defaults = format!("--defaults-file=/proc/self/fd/{}", options.as_raw_fd());
    Command::new(client)
        .arg(defaults)
        .args(arguments)
        // Disable the history file, because statements may contain secrets.
        .env("MYSQL_HISTFILE", "/dev/null")
        // Without a UTF-8 locale, the line editor drops the non-ASCII characters that are typed.
        // The container's variables may name a locale that the image lacks.
        .env("LC_ALL", "C.UTF-8")
        .exec()
}

/// Sets mode 0600 because the client ignores world-writable option files. The client reopens the
/// file through /proc, so it need not be rewound.
fn create_memory_file(text: &str) -> io::Result<File> {
    let mut file = inheritable_memory_file()?;
    file.set_permissions(Permissions::from_mode(0o600))?;
    file.write_all(text.as_bytes())?;
    Ok(file)
}

#[cfg(target_os = "linux")]
fn inheritable_memory_file() -> io::Result<File> {
    use nix::sys::memfd::{MFdFlags, memfd_create};
    // No `MFD_CLOEXEC`: the client must inherit the descriptor.
    Ok(memfd_create(c"client-options", MFdFlags::empty())?.into())
}

#[cfg(not(target_os = "linux"))]
fn inheritable_memory_file() -> io::Result<File> {
    Err(io::Error::other("this command needs Linux"))
}
