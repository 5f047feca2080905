//! mysqld's command line: instance-specific options and the forced variables, which override my.cnf
//! (clustering.md, section 15). Semi-sync and writes are enabled later by commands.

use std::{path::Path, process::Command};

use server::{forced, option_file::TIME_ZONE};
use session::code::ER_WRONG_TYPE_FOR_VAR;
use wire::{DurabilityLevel, layout, variables::parse_size};

use crate::options::Options;
use crate::sql::quote;
use crate::sql::session::{Session, SqlError};

const STATIC_VARIABLES: [&str; 7] = [
    "log_replica_updates",
    "persisted_globals_load",
    "innodb_flush_method",
    "relay_log_recovery",
    "skip_replica_start",
    "disabled_storage_engines",
    "secure_file_priv",
];
/// Initial state after every start, until commands change it.
const STARTUP_FLAGS: [&str; 5] = [
    "--super-read-only=ON",
    "--read-only=ON",
    "--offline-mode=ON",
    "--rpl-semi-sync-source-enabled=OFF",
    "--rpl-semi-sync-replica-enabled=OFF",
];

/// By default, the receiver silently discards transactions with its own server ID. Another region
/// can return one that this instance has rolled back, or use the same ID. GTIDs prevent loops.
const REPLICATE_SAME_SERVER_ID: &str = "--replicate-same-server-id";

/// The `sync_relay_log` value for a durability level (clustering.md, section 3).
pub(crate) const fn sync_relay_log(level: DurabilityLevel) -> u32 {
    match level {
        DurabilityLevel::Received => 10_000,
        DurabilityLevel::Fsynced => 1,
    }
}

/// The forced variables for a durability level, with values as `SELECT @@` shows them.
pub(crate) fn forced_variables(level: DurabilityLevel) -> Vec<(&'static str, String)> {
    let mut forced: Vec<_> = forced::VARIABLES
        .iter()
        .map(|(name, _, shown)| (*name, (*shown).to_owned()))
        .collect();
    forced.push(("sync_relay_log", sync_relay_log(level).to_string()));
    forced
}

pub(crate) fn is_dynamic(name: &str) -> bool {
    !STATIC_VARIABLES.contains(&name)
}

/// The error log must stay on standard error. `--log-error` cannot force that (it would create
/// `stderr.err`), so my.cnf must not set it.
fn base_command(options: &Options, my_cnf: &Path) -> Command {
    let mut command = Command::new(&options.mysqld);
    // This variable would make mysqld expect its parent to restart it.
    command.env_remove("MYSQLD_PARENT_PID");
    command.arg(format!("--defaults-file={}", my_cnf.display()));
    if nix::unistd::geteuid().is_root() {
        command.arg("--user=root");
    }
    command.arg(format!("--tmpdir={}", options.tmp_dir.display()));
    let slow_log = options.slow_log_path();
    command.arg(format!("--slow-query-log-file={}", slow_log.display()));
    // Without the file there is no reader, so disable the log even if my.cnf enables it.
    if !slow_log.is_file() {
        command.arg("--slow-query-log=OFF");
    }
    command
}

fn add_tls_arguments(command: &mut Command, options: &Options, files: [&str; 3]) {
    for (name, file) in ["ca", "cert", "key"].into_iter().zip(files) {
        command.arg(format!("--ssl-{name}={}", options.tls_path(file).display()));
    }
}

/// Returns the mysqld arguments common to all instances.
pub fn forced_arguments(level: DurabilityLevel) -> Vec<String> {
    let plugins = forced::PLUGINS.map(|plugin| format!("--plugin-load-add={plugin}"));
    let forced =
        forced::VARIABLES.map(|(name, value, _)| format!("--{}={value}", name.replace('_', "-")));
    plugins
        .into_iter()
        .chain(forced)
        .chain(STARTUP_FLAGS.map(str::to_owned))
        .chain([REPLICATE_SAME_SERVER_ID.to_owned()])
        .chain([format!("--sync-relay-log={}", sync_relay_log(level))])
        .collect()
}

pub(crate) fn server_command(
    options: &Options,
    level: DurabilityLevel,
    init_file: &Path,
) -> Command {
    let mut command = base_command(options, &options.server_cnf_path());
    command
        .args(forced_arguments(level))
        .arg(format!("--log-bin={}", layout::BINLOG_BASENAME))
        .arg(format!("--relay-log={}", layout::RELAY_LOG_BASENAME))
        .arg(format!("--server-id={}", options.server_id))
        .arg(format!("--report-host={}", options.advertise))
        .arg(format!("--report-port={}", options.mysql_port))
        .arg(format!("--port={}", options.mysql_port))
        .arg("--mysqlx=OFF")
        .arg(format!("--datadir={}", options.datadir.display()))
        .arg(format!("--socket={}", options.socket().display()))
        .arg(format!(
            "--pid-file={}",
            options.run_dir.join("mysqld.pid").display()
        ))
        .arg(format!("--init-file={}", init_file.display()));
    let tls_files = options.server_tls_files();
    add_tls_arguments(&mut command, options, tls_files);
    if tls_files.contains(&layout::TLS_SERVER_CERT) {
        // `ssl_ca` does not verify a user-supplied certificate; see `tls_reload`.
        command.arg("--tls-certificates-enforced-validation=OFF");
    }
    command
}

pub(crate) fn initialize_command(options: &Options, datadir: &Path) -> Command {
    let mut command = base_command(options, &options.temporary_cnf_path());
    command
        .arg("--initialize-insecure")
        .arg(format!("--datadir={}", datadir.display()));
    command
}

pub(crate) fn validate_config_command(options: &Options, my_cnf: &Path) -> Command {
    let mut command = base_command(options, my_cnf);
    command
        .arg("--validate-config")
        .arg("--secure-file-priv=NULL")
        .arg(format!("--datadir={}", options.tmp_dir.display()));
    command
}

/// Builds the command for the temporary recipient of a clone or dump, which does not listen on TCP.
pub(super) fn recipient_command(options: &Options, socket: &Path, init_file: &Path) -> Command {
    let mut command = base_command(options, &options.temporary_cnf_path());
    command
        .arg(format!("--server-id={}", options.server_id))
        .arg(format!(
            "--datadir={}",
            options.preinitialized_dir().display()
        ))
        .arg(format!("--socket={}", socket.display()))
        .arg(format!(
            "--pid-file={}",
            options.run_dir.join("recipient.pid").display()
        ))
        .arg(format!("--init-file={}", init_file.display()));
    command
}

/// Parses `mysqld  Ver 9.7.4-2 for Linux`.
pub(crate) fn parse_version(output: &str) -> Option<String> {
    let (_, rest) = output.split_once(" Ver ")?;
    rest.split([' ', '-']).next().map(str::to_owned)
}

/// Sets a variable to a value in option file syntax, or to its default. `name` must be a known
/// variable, not user text.
pub(crate) async fn set_global(
    session: &mut Session,
    name: &str,
    value: Option<&str>,
) -> Result<(), SqlError> {
    let variable = if name == TIME_ZONE { "time_zone" } else { name };
    let statement = |value: &str| format!("SET GLOBAL {variable}={value}");
    let Some(value) = value else {
        return session.execute(&statement("DEFAULT")).await;
    };
    let decimal = value.parse::<f64>().ok().filter(|it| it.is_finite());
    let integer = parse_size(value).map(|it| it.to_string());
    if let Some(number) = integer.or(decimal.map(|it| it.to_string())) {
        match session.execute(&statement(&number)).await {
            // A string variable may hold digits.
            Err(error) if error.code() == Some(ER_WRONG_TYPE_FOR_VAR) => {}
            result => return result,
        }
    }
    // Flags that are no longer listed must return to their defaults.
    let is_partial = name == "optimizer_switch" && !value.contains("default");
    let text = if is_partial {
        format!("default,{value}")
    } else {
        value.to_owned()
    };
    session.execute(&statement(&quote::literal(&text))).await
}
