//! Validates a my.cnf before a rolling restart, using `mysqld --validate-config` (Reference Manual
//! 7.1.3; about 0.1 s). The running server is only queried, not changed.

use std::{collections::BTreeSet, fmt::Write, fs, sync::Arc, time::Duration};

use tokio::time::timeout;
use wire::ConfigValidationResponse;

use super::settings;
use crate::agent::Agent;
use crate::commands::{CommandError, CommandSession, require_running};
use crate::sql::session::{Session, SqlError, column_text};

const VALIDATION_TIMEOUT: Duration = Duration::from_secs(10);

/// Dynamically loaded plugins.
const PLUGINS_QUERY: &str =
    "SELECT plugin_name AS name FROM information_schema.plugins WHERE plugin_library IS NOT NULL";

/// mysqld fails to start if a configured default engine is unavailable.
const ENGINES_QUERY: &str =
    "SELECT engine AS name FROM information_schema.engines WHERE support IN ('YES', 'DEFAULT')";
const AUTH_PLUGINS_QUERY: &str = "SELECT plugin_name AS name FROM information_schema.plugins \
     WHERE plugin_type = 'AUTHENTICATION' AND plugin_status = 'ACTIVE'";

/// Checks whether mysqld would accept `my_cnf`.
pub(crate) async fn validate_config(
    agent: &Arc<Agent>,
    my_cnf: &str,
) -> Result<ConfigValidationResponse, CommandError> {
    let plugins = {
        let running = require_running(agent)?;
        let mut context = CommandSession::acquire(agent, &running).await?;
        if let Some(refused) = check_against_server(&mut context.session, my_cnf).await? {
            return Ok(ConfigValidationResponse {
                error: Some(refused),
            });
        }
        let rows = context.session.query(PLUGINS_QUERY).await?;
        rows.iter()
            .filter_map(|row| column_text(row, "name"))
            .collect()
    };
    let io = |operation| move |source| CommandError::Io { operation, source };
    let file = agent.options.run_dir.join("trial.cnf");
    fs::write(&file, add_loose_prefixes(my_cnf, &plugins))
        .map_err(io("write the configuration to validate"))?;
    let child = agent
        .children
        .spawn(&mut settings::validate_config_command(
            &agent.options,
            &file,
        ))
        .map_err(io("start mysqld --validate-config"))?;
    let Ok(exit_status) = timeout(VALIDATION_TIMEOUT, child.wait()).await else {
        child.kill().await;
        return Err(CommandError::Failed(
            "mysqld --validate-config timed out".to_owned(),
        ));
    };
    child.log.read_to_end().await;
    // An invalid value for a `loose_` plugin option logs an error, but mysqld exits with 0.
    let failed = (exit_status.code != Some(0))
        .then(|| format!("mysqld --validate-config failed ({exit_status})"));
    Ok(ConfigValidationResponse {
        error: child.log.last_error().or(failed),
    })
}

/// Checks settings that `--validate-config` cannot, because it loads no data or engines.
async fn check_against_server(
    session: &mut Session,
    my_cnf: &str,
) -> Result<Option<String>, SqlError> {
    for (name, value) in parse_settings(my_cnf) {
        let refused = match name.as_str() {
            // These are fixed when the data directory is initialized.
            "lower_case_table_names" | "innodb_page_size" | "innodb_data_file_path" => {
                check_immutable_setting(session, &name, value).await?
            }
            "default_time_zone" if !is_known_time_zone(session, value).await? => Some(format!(
                "default_time_zone = {value} is not known to this server; use an offset such as \
                 +09:00"
            )),
            "default_storage_engine" | "default_tmp_storage_engine" => {
                first_unknown_name(session, ENGINES_QUERY, &[value])
                    .await?
                    .map(|engine| {
                        format!("{name} = {value}: this server has no storage engine {engine}")
                    })
            }
            "authentication_policy" => {
                let factors: Vec<&str> = unquoted(value).split(',').map(auth_plugin_name).collect();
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
    let initial = initial.first().and_then(|row| column_text(row, "value"));
    let mismatch = initial.filter(|it| it.to_ascii_lowercase() != normalize_size(unquoted(value)));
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
        .filter_map(|row| Some(column_text(row, "name")?.to_ascii_lowercase()))
        .collect();
    let names = names.iter().map(|name| unquoted(name));
    let mut unknown =
        names.filter(|it| !it.is_empty() && !known.contains(&it.to_ascii_lowercase()));
    Ok(unknown.next().map(str::to_owned))
}

/// Named time zones work only if the time zone tables have been loaded.
async fn is_known_time_zone(session: &mut Session, zone: &str) -> Result<bool, SqlError> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/_+-:".contains(letter);
    let zone = unquoted(zone);
    if !zone.chars().all(is_plain) {
        return Ok(false);
    }
    let converted = format!("SELECT CONVERT_TZ('2026-01-01', '+00:00', '{zone}') AS value");
    let rows = session.query(&converted).await?;
    Ok(rows
        .first()
        .is_some_and(|row| column_text(row, "value").is_some()))
}

/// Returns each setting with its canonical variable name.
fn parse_settings(my_cnf: &str) -> impl Iterator<Item = (String, &str)> {
    let pairs = my_cnf.lines().filter_map(|line| line.split_once('='));
    pairs.map(|(name, value)| (canonical_name(name), value.trim()))
}

fn unquoted(value: &str) -> &str {
    value.trim_matches(['\'', '"'])
}

fn canonical_name(name: &str) -> String {
    name.trim().to_ascii_lowercase().replace('-', "_")
}

/// Expands a size such as `16k` to bytes, as the server reports it.
fn normalize_size(value: &str) -> String {
    let value = value.to_ascii_lowercase();
    let thousands = value
        .strip_suffix('k')
        .and_then(|number| number.parse::<u64>().ok());
    thousands.map_or(value, |number| (number * 1024).to_string())
}

/// Adds `loose_` to plugin and component options, which validation would reject as unknown.
fn add_loose_prefixes(my_cnf: &str, plugins: &BTreeSet<String>) -> String {
    let mut output = String::new();
    for line in my_cnf.lines() {
        let name = canonical_name(line.split('=').next().unwrap_or_default());
        let is_setting = name.starts_with(|first: char| first.is_ascii_alphabetic());
        let belongs_to = |plugin: &String| name.starts_with(&plugin.to_ascii_lowercase());
        let is_plugin_option = is_setting && (name.contains('.') || plugins.iter().any(belongs_to));
        // Writing to a String does not fail.
        let _ = writeln!(
            output,
            "{}{line}",
            if is_plugin_option { "loose_" } else { "" }
        );
    }
    output
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plugin_and_component_options_become_loose() {
        let plugins = ["CLONE", "rpl_semi_sync_source"].map(str::to_owned).into();
        let my_cnf = "[mysqld]\n# From spec.config.\nmax_connections = 50\nclone-buffer-size = 4M\nvalidate_password.policy = LOW\n";
        assert_eq!(
            add_loose_prefixes(my_cnf, &plugins),
            "[mysqld]\n# From spec.config.\nmax_connections = 50\nloose_clone-buffer-size = 4M\nloose_validate_password.policy = LOW\n"
        );
    }

    #[test]
    fn normalizes_size_suffix() {
        assert_eq!(normalize_size("16K"), "16384");
        assert_eq!(normalize_size("16384"), "16384");
        assert_eq!(normalize_size("1"), "1");
    }
}
