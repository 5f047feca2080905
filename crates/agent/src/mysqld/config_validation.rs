//! Validates a my.cnf before a rolling restart, using `mysqld --validate-config` (Reference Manual
//! 7.1.3; about 0.1 s). The running server is only queried, not changed.

use std::{collections::BTreeSet, fs, path::Path, time::Duration};

use server::option_file::OptionFile;
use session::{Columns, column_texts, first_text};
use tokio::{sync::Mutex, time::timeout};
use wire::{ConfigValidationResponse, variables::parse_size};

use super::child::ProcessManager;
use super::settings;
use crate::error::{CommandError, failed_to};
use crate::options::Options;
use crate::sql::quote;
use crate::sql::session::{Login, Session, SqlError};

const VALIDATION_TIMEOUT: Duration = Duration::from_secs(10);

/// Validations share one file, and each mysqld counts against the memory limit.
static VALIDATION_LOCK: Mutex<()> = Mutex::const_new(());

/// Dynamically loaded plugins.
const PLUGINS_QUERY: &str =
    "SELECT plugin_name AS name FROM information_schema.plugins WHERE plugin_library IS NOT NULL";

/// mysqld fails to start if a configured default engine is unavailable.
const ENGINES_QUERY: &str =
    "SELECT engine AS name FROM information_schema.engines WHERE support IN ('YES', 'DEFAULT')";
const AUTH_PLUGINS_QUERY: &str = "SELECT plugin_name AS name FROM information_schema.plugins \
     WHERE plugin_type = 'AUTHENTICATION' AND plugin_status = 'ACTIVE'";

pub(crate) async fn validate_config(
    options: &Options,
    children: &ProcessManager,
    login: Login,
    my_cnf: &str,
) -> Result<ConfigValidationResponse, CommandError> {
    let file = OptionFile::parse(my_cnf);
    let mut session = Session::lazy(login);
    let mut error = check_against_server(&mut session, &file).await?;
    if error.is_none() {
        let plugins = query_names(&mut session, PLUGINS_QUERY).await?;
        drop(session);
        error = run_validation(options, children, &file, &plugins).await?;
    }
    Ok(ConfigValidationResponse { error })
}

/// Returns mysqld's objection to `file`, if any. mysqld loads no plugins for this, so the options
/// of `plugins` and of those that `file` loads are not checked.
pub(crate) async fn run_validation(
    options: &Options,
    children: &ProcessManager,
    file: &OptionFile,
    plugins: &[String],
) -> Result<Option<String>, CommandError> {
    let _guard = VALIDATION_LOCK.lock().await;
    let plugins: Vec<String> = plugins
        .iter()
        .map(String::as_str)
        .chain(file.plugin_libraries())
        .map(str::to_ascii_lowercase)
        .collect();
    let path = options.run_dir.join("trial.cnf");
    fs::write(&path, file.render(&plugins))
        .map_err(failed_to("write the configuration to validate"))?;
    let child = children
        .spawn(&mut settings::validate_config_command(options, &path))
        .map_err(failed_to("start mysqld --validate-config"))?;
    let Ok(exit_status) = timeout(VALIDATION_TIMEOUT, child.wait()).await else {
        child.kill().await;
        return Err(CommandError::failed("mysqld --validate-config timed out"));
    };
    let cause = child.log.exit_cause().await;
    // An invalid value for a `loose_` plugin option logs an error, but mysqld exits with 0.
    if exit_status.code == Some(0) && !child.log.has_error_line() {
        return Ok(None);
    }
    Ok(cause.or_else(|| Some(format!("mysqld --validate-config failed ({exit_status})"))))
}

/// Checks settings that `--validate-config` cannot, because it loads no data or engines.
async fn check_against_server(
    session: &mut Session,
    file: &OptionFile,
) -> Result<Option<String>, SqlError> {
    if let Some(name) = missing_libraries(session, file).await?.first() {
        return Ok(Some(format!(
            "the image has no plugin or component library {name}.so"
        )));
    }
    for setting in &file.settings {
        let name = setting.name.as_str();
        let value = setting.value();
        let refused = match name {
            // These are fixed when the data directory is initialized.
            "lower_case_table_names" | "innodb_page_size" | "innodb_data_file_path" => {
                check_immutable_setting(session, name, value).await?
            }
            "default_time_zone" if !is_known_time_zone(session, value).await? => Some(format!(
                "default_time_zone = {value} is not in the time zone tables; use a name such as \
                 Asia/Tokyo or an offset such as +09:00"
            )),
            "default_storage_engine" | "default_tmp_storage_engine" => {
                first_unknown_name(session, ENGINES_QUERY, &[value])
                    .await?
                    .map(|engine| {
                        format!("{name} = {value}: this server has no storage engine {engine}")
                    })
            }
            "authentication_policy" => {
                let mut factors: Vec<&str> = value.split(',').map(auth_plugin_name).collect();
                // The same change may load or enable the plugin.
                factors.retain(|it| {
                    !file.plugin_libraries().contains(it) && file.get(it) != Some("ON")
                });
                first_unknown_name(session, AUTH_PLUGINS_QUERY, &factors)
                    .await?
                    .map(|plugin| {
                        format!(
                            "{name} = {value}: this server has no authentication plugin {plugin}"
                        )
                    })
            }
            _ => None,
        };
        if refused.is_some() {
            return Ok(refused);
        }
    }
    Ok(None)
}

async fn check_immutable_setting(
    session: &mut Session,
    name: &str,
    value: &str,
) -> Result<Option<String>, SqlError> {
    let initial = session.query(&format!("SELECT @@{name} AS value")).await?;
    let initial = first_text(&initial, "value");
    let mismatch = initial.filter(|it| it.to_ascii_lowercase() != normalize_size(value));
    Ok(mismatch.map(|initial| {
        format!(
            "the data directory was initialized with {name} = {initial}, which cannot be \
             changed to {value}"
        )
    }))
}

/// Extracts the plugin from an `authentication_policy` factor: `*`, `*:plugin` or `plugin`.
fn auth_plugin_name(factor: &str) -> &str {
    let factor = factor.trim();
    factor
        .strip_prefix("*:")
        .unwrap_or(factor)
        .trim_matches('*')
}

/// Returns the first non-empty name that the query does not list.
async fn first_unknown_name(
    session: &mut Session,
    list: &str,
    names: &[&str],
) -> Result<Option<String>, SqlError> {
    let rows = session.query(list).await?;
    let known: BTreeSet<String> = rows
        .iter()
        .filter_map(|row| Some(row.optional_text("name")?.to_ascii_lowercase()))
        .collect();
    let names = names.iter().copied();
    let mut unknown =
        names.filter(|it| !it.is_empty() && !known.contains(&it.to_ascii_lowercase()));
    Ok(unknown.next().map(str::to_owned))
}

/// Named time zones work only if the time zone tables have been loaded.
async fn is_known_time_zone(session: &mut Session, zone: &str) -> Result<bool, SqlError> {
    let zone = quote::literal(zone);
    let converted = format!("SELECT CONVERT_TZ('2026-01-01', '+00:00', {zone}) AS value");
    let rows = session.query(&converted).await?;
    Ok(rows
        .first()
        .is_some_and(|row| row.optional_text("value").is_some()))
}

/// Expands a size such as `16k` to bytes, as the server reports it.
fn normalize_size(value: &str) -> String {
    parse_size(value).map_or_else(|| value.to_ascii_lowercase(), |bytes| bytes.to_string())
}

/// Returns the configured plugin and component libraries that the image lacks.
pub(crate) async fn missing_libraries<'a>(
    session: &mut Session,
    file: &'a OptionFile,
) -> Result<Vec<&'a str>, SqlError> {
    let directory = query_names(session, "SELECT @@GLOBAL.plugin_dir AS name")
        .await?
        .concat();
    let mut libraries = [file.plugin_libraries(), file.components()].concat();
    libraries.retain(|name| !Path::new(&directory).join(format!("{name}.so")).is_file());
    Ok(libraries)
}

/// Returns the column `name` of every row.
pub(crate) async fn query_names(
    session: &mut Session,
    query: &str,
) -> Result<Vec<String>, SqlError> {
    let rows = session.query(query).await?;
    Ok(column_texts(&rows, "name"))
}
