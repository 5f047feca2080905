//! Validates a my.cnf before a rolling restart, using `mysqld --validate-config` (Reference Manual
//! 7.1.3; about 0.1 s). The running server is only queried, not changed.

use std::{collections::BTreeSet, fmt::Write, fs, sync::Arc, time::Duration};

use tokio::time::timeout;
use wire::Tried;

use super::settings;
use crate::{
    acts::{ActError, Hands, running},
    agent::Agent,
    sql::session::{Session, SqlError, text},
};

const BOUND: Duration = Duration::from_secs(10);

/// Dynamically loaded plugins.
const PLUGINS: &str =
    "SELECT plugin_name AS name FROM information_schema.plugins WHERE plugin_library IS NOT NULL";

/// mysqld fails to start if a configured default engine is unavailable.
const ENGINES: &str =
    "SELECT engine AS name FROM information_schema.engines WHERE support IN ('YES', 'DEFAULT')";
const AUTHENTICATION: &str = "SELECT plugin_name AS name FROM information_schema.plugins \
     WHERE plugin_type = 'AUTHENTICATION' AND plugin_status = 'ACTIVE'";

/// Checks whether mysqld would accept `my_cnf`.
pub(crate) async fn try_out(agent: &Arc<Agent>, my_cnf: &str) -> Result<Tried, ActError> {
    let plugins = {
        let running = running(agent)?;
        let mut hands = Hands::on(agent, &running).await?;
        if let Some(refused) = refused_by_the_server(&mut hands.session, my_cnf).await? {
            return Ok(Tried {
                refused: Some(refused),
            });
        }
        let rows = hands.session.rows(PLUGINS).await?;
        rows.iter().filter_map(|row| text(row, "name")).collect()
    };
    let io = |doing| move |source| ActError::Io { doing, source };
    let file = agent.options.run_dir.join("trial.cnf");
    fs::write(&file, loosened(my_cnf, &plugins))
        .map_err(io("write the configuration to validate"))?;
    let child = agent
        .children
        .start(&mut settings::trial(&agent.options, &file))
        .map_err(io("start mysqld --validate-config"))?;
    let Ok(ended) = timeout(BOUND, child.wait()).await else {
        child.kill().await;
        return Err(ActError::NotReached(
            "mysqld --validate-config timed out".to_owned(),
        ));
    };
    child.log.read_to_end().await;
    // An invalid value for a `loose_` plugin option logs an error, but mysqld exits with 0.
    let failed =
        (ended.code != Some(0)).then(|| format!("mysqld --validate-config failed ({ended})"));
    Ok(Tried {
        refused: child.log.last_error().or(failed),
    })
}

/// Checks settings that `--validate-config` cannot, because it loads no data or engines.
async fn refused_by_the_server(
    session: &mut Session,
    my_cnf: &str,
) -> Result<Option<String>, SqlError> {
    for (name, value) in settings_in(my_cnf) {
        let refused = match name.as_str() {
            // These are fixed when the data directory is initialized.
            "lower_case_table_names" | "innodb_page_size" | "innodb_data_file_path" => {
                other_data(session, &name, value).await?
            }
            "default_time_zone" if !knows_time_zone(session, value).await? => Some(format!(
                "default_time_zone = {value} is not known to this server; use an offset such as \
                 +09:00"
            )),
            "default_storage_engine" | "default_tmp_storage_engine" => {
                unknown(session, ENGINES, &[value]).await?.map(|engine| {
                    format!("{name} = {value}: this server has no storage engine {engine}")
                })
            }
            "authentication_policy" => {
                let factors: Vec<&str> = unquoted(value).split(',').map(plugin_of).collect();
                unknown(session, AUTHENTICATION, &factors)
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

async fn other_data(
    session: &mut Session,
    name: &str,
    value: &str,
) -> Result<Option<String>, SqlError> {
    let made_with = session.rows(&format!("SELECT @@{name} AS value")).await?;
    let made_with = made_with.first().and_then(|row| text(row, "value"));
    let another = made_with.filter(|it| it.to_ascii_lowercase() != bytes(unquoted(value)));
    Ok(another.map(|made_with| {
        format!(
            "the data directory was initialized with {name} = {made_with}, which cannot be \
             changed to {value}"
        )
    }))
}

/// Extracts the plugin from an `authentication_policy` factor: `*`, `*:plugin` or `plugin`.
fn plugin_of(factor: &str) -> &str {
    let factor = factor.trim();
    factor
        .strip_prefix("*:")
        .unwrap_or(factor)
        .trim_matches('*')
}

/// Returns the first non-empty name that the query does not list.
async fn unknown(
    session: &mut Session,
    list: &str,
    names: &[&str],
) -> Result<Option<String>, SqlError> {
    let rows = session.rows(list).await?;
    let known: BTreeSet<String> = rows
        .iter()
        .filter_map(|row| Some(text(row, "name")?.to_ascii_lowercase()))
        .collect();
    let names = names.iter().map(|name| unquoted(name));
    let mut unknown =
        names.filter(|it| !it.is_empty() && !known.contains(&it.to_ascii_lowercase()));
    Ok(unknown.next().map(str::to_owned))
}

/// Named time zones work only if the time zone tables have been loaded.
async fn knows_time_zone(session: &mut Session, zone: &str) -> Result<bool, SqlError> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/_+-:".contains(letter);
    let zone = unquoted(zone);
    if !zone.chars().all(is_plain) {
        return Ok(false);
    }
    let converted = format!("SELECT CONVERT_TZ('2026-01-01', '+00:00', '{zone}') AS value");
    let rows = session.rows(&converted).await?;
    Ok(rows.first().is_some_and(|row| text(row, "value").is_some()))
}

/// Returns each setting with its canonical variable name.
fn settings_in(my_cnf: &str) -> impl Iterator<Item = (String, &str)> {
    let pairs = my_cnf.lines().filter_map(|line| line.split_once('='));
    pairs.map(|(name, value)| (canonical(name), value.trim()))
}

fn unquoted(value: &str) -> &str {
    value.trim_matches(['\'', '"'])
}

fn canonical(name: &str) -> String {
    name.trim().to_ascii_lowercase().replace('-', "_")
}

/// Expands a size such as `16k` to bytes, as the server reports it.
fn bytes(value: &str) -> String {
    let value = value.to_ascii_lowercase();
    let thousands = value
        .strip_suffix('k')
        .and_then(|number| number.parse::<u64>().ok());
    thousands.map_or(value, |number| (number * 1024).to_string())
}

/// Adds `loose_` to plugin and component options, which validation would reject as unknown.
fn loosened(my_cnf: &str, plugins: &BTreeSet<String>) -> String {
    let mut trial = String::new();
    for line in my_cnf.lines() {
        let name = canonical(line.split('=').next().unwrap_or_default());
        let is_setting = name.starts_with(|first: char| first.is_ascii_alphabetic());
        let is_of = |plugin: &String| name.starts_with(&plugin.to_ascii_lowercase());
        let is_foreign = is_setting && (name.contains('.') || plugins.iter().any(is_of));
        // Writing to a String does not fail.
        let _ = writeln!(trial, "{}{line}", if is_foreign { "loose_" } else { "" });
    }
    trial
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_no_trial_loads_may_be_unknown_to_it() {
        let plugins = ["CLONE", "rpl_semi_sync_source"].map(str::to_owned).into();
        let my_cnf = "[mysqld]\n# From spec.config.\nmax_connections = 50\nclone-buffer-size = 4M\nvalidate_password.policy = LOW\n";
        assert_eq!(
            loosened(my_cnf, &plugins),
            "[mysqld]\n# From spec.config.\nmax_connections = 50\nloose_clone-buffer-size = 4M\nloose_validate_password.policy = LOW\n"
        );
    }

    #[test]
    fn a_size_is_compared_as_the_server_says_it() {
        assert_eq!(bytes("16K"), "16384");
        assert_eq!(bytes("16384"), "16384");
        assert_eq!(bytes("1"), "1");
    }
}
