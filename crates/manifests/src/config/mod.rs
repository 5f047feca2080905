//! Combines `spec.config` and the user's option file into the settings for my.cnf.

mod encryption;
mod import;
mod memory;
mod plugins;
mod sizes;

use crate::validate::{InvalidField, ValidatedCluster};
use api::{ClusterWarning, is_enforced_value, managed_setting, removed_setting, setting_stem};
use mycnf::option_name;
use std::collections::BTreeMap;

pub(crate) use plugins::{COMPONENTS_OPTION, component_list, is_component_name};

/// Bounds the length of status messages.
const REPORTED_ITEMS_MAX: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedConfig {
    /// Replaces [`ValidatedCluster::config`]. A repeated option has one value per line.
    pub settings: BTreeMap<String, String>,
    /// Problems that do not prevent the use of the settings.
    pub warnings: Vec<ClusterWarning>,
}

/// Merges the option file of `spec.configMapRef` with `spec.config`, which takes precedence.
///
/// This is separate from [`crate::validate`] because an admitted resource can fail here, and the
/// rest of its spec must stay usable.
pub fn resolve_config(
    cluster: &ValidatedCluster,
    option_file: Option<&str>,
) -> Result<ResolvedConfig, Vec<InvalidField>> {
    let file = option_file
        .map(|text| import::import(text, &cluster.image))
        .unwrap_or_default();
    let mut warnings = Vec::from_iter(file.warning());
    let invalid = |field| move |message| InvalidField { field, message };
    let inline_errors = cluster
        .config
        .iter()
        .filter_map(|(key, value)| check_supported(key, value, &cluster.image).err());
    let mut errors: Vec<InvalidField> = inline_errors
        .map(invalid("spec.config"))
        .chain(
            abbreviate(&file.errors)
                .into_iter()
                .map(invalid("spec.configMapRef")),
        )
        .collect();
    let overridden: Vec<String> = cluster
        .config
        .keys()
        .map(|key| variable_name(key))
        .collect();
    let inherited = file
        .settings
        .into_iter()
        .filter(|(variable, _)| !overridden.contains(variable));
    let mut settings: BTreeMap<String, String> = inherited.map(|(_, setting)| setting).collect();
    settings.extend(cluster.config.clone());
    errors.extend(encryption::check(&settings, cluster));
    if !errors.is_empty() {
        return Err(errors);
    }
    warnings.extend(encryption::warning(&settings));
    plugins::merge_plugin_lists(&mut settings);
    warnings.extend(memory::warning(&settings, &cluster.resources));
    warnings.extend(sizes::warnings(cluster));
    Ok(ResolvedConfig { settings, warnings })
}

/// Rejects text that could inject a line into my.cnf, and changes to managed settings.
pub(crate) fn check_allowed(key: &str, value: &str) -> Result<(), String> {
    if !is_option_name(key) {
        return Err(format!("{key:?} is not a valid mysqld option name"));
    }
    if value.contains(|letter: char| letter.is_control() && letter != '\t') {
        return Err(format!("the value of {key:?} must be a single line"));
    }
    match managed_setting(key) {
        Some(setting) if !is_enforced_value(key, value) => Err(setting.message()),
        Some(_) | None => Ok(()),
    }
}

fn check_supported(key: &str, value: &str, image: &str) -> Result<(), String> {
    // mysqld also accepts the index or a prefix of an enumeration value.
    if option_name(key) == "thread_handling" && value.starts_with(['n', 'N', '1']) {
        return Err(format!(
            "remove {key}: no-threads serves only one connection, which blocks replication"
        ));
    }
    match removed_setting(key, image) {
        Some(setting) => Err(format!("{key} {}", setting.message())),
        None => plugins::check(key, value),
    }
}

fn is_option_name(key: &str) -> bool {
    key.len() <= 128
        && key.starts_with(|first: char| first.is_ascii_alphabetic())
        && key
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.'))
}

/// Returns a name that is equal for all keys that set the same variable.
fn variable_name(key: &str) -> String {
    let name = option_name(key);
    if name.starts_with("maximum_") {
        name
    } else {
        setting_stem(key)
            .replace("slave", "replica")
            .replace("master", "source")
    }
}

fn abbreviate(items: &[String]) -> Vec<String> {
    let omitted = items.len().saturating_sub(REPORTED_ITEMS_MAX);
    let rest = (omitted > 0).then(|| format!("and {omitted} more"));
    items
        .iter()
        .take(REPORTED_ITEMS_MAX)
        .cloned()
        .chain(rest)
        .collect()
}
