//! Refuses MySQL's data-at-rest encryption. Its keyring must be loaded before InnoDB starts, and be
//! available to every clone and restore. Without one, mysqld starts but cannot create a table.

use std::collections::BTreeMap;

use api::setting_stem;
use mycnf::option_name;

use super::plugins::{self, COMPONENTS_OPTION};
use crate::validate::{InvalidField, ValidatedCluster};

/// The switches that need a keyring. The last four exist only in Percona Server.
const SWITCHES: [&str; 7] = [
    "default_table_encryption",
    "innodb_redo_log_encrypt",
    "innodb_undo_log_encrypt",
    "innodb_encrypt_online_alter_logs",
    "innodb_parallel_dblwr_encrypt",
    "innodb_sys_tablespace_encrypt",
    "innodb_temp_tablespace_encrypt",
];

/// Checks the merged `settings`, so that a value which is overridden does not count.
pub(super) fn check(
    settings: &BTreeMap<String, String>,
    cluster: &ValidatedCluster,
) -> Vec<InvalidField> {
    let mut errors = Vec::new();
    for (key, value) in settings {
        let field = match (key.as_str(), cluster.config.contains_key(key)) {
            (COMPONENTS_OPTION, true) => "spec.components",
            (_, true) => "spec.config",
            (_, false) => "spec.configMapRef",
        };
        let refused = refused_part(key, value).map(|part| InvalidField {
            field,
            message: format!(
                "remove {part}: MySQL's data-at-rest encryption is not supported, because \
                 Katazuke manages no keyring. Use encrypted volumes (spec.storage.storageClassName)"
            ),
        });
        errors.extend(refused);
    }
    errors
}

fn refused_part<'a>(key: &'a str, value: &'a str) -> Option<&'a str> {
    if plugins::is_plugin_list(key) || option_name(key) == option_name(COMPONENTS_OPTION) {
        return plugins::entries(value).find(|library| library.contains("keyring"));
    }
    let stem = setting_stem(key);
    let is_keyring_option = stem.starts_with("keyring_") && stem != "keyring_operations";
    let is_switch = SWITCHES.contains(&stem.as_str());
    (is_keyring_option || (is_switch && is_enabled(key, value))).then_some(key)
}

/// After a prefix, mysqld distinguishes only 0 from other values.
fn is_enabled(key: &str, value: &str) -> bool {
    let value = value.trim().to_ascii_lowercase();
    match option_name(key).split_once('_') {
        Some(("skip" | "disable", _)) => value == "0",
        Some(("enable", _)) => value != "0",
        _ => !matches!(value.as_str(), "0" | "off" | "false" | "no" | "n"),
    }
}
