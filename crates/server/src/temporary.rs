//! The option file of a temporary server: one that initializes a data directory, receives a clone,
//! loads a dump, replays binary logs or verifies a backup. It inherits every setting that
//! [`OVERRIDES`] does not name.

use syntax::quote;

use crate::forced;
use crate::option_file::{OptionFile, Setting, TIME_ZONE};

const OVERRIDES: &[(&str, &str)] = &[
    // Isolation: nothing connects to the server, runs by itself or is logged.
    ("skip_networking", "ON"),
    ("mysqlx", "OFF"),
    ("require_secure_transport", "OFF"),
    ("auto_generate_certs", "OFF"),
    ("tls_certificates_enforced_validation", "OFF"),
    ("caching_sha2_password_auto_generate_rsa_keys", "OFF"),
    ("sha256_password_auto_generate_rsa_keys", "OFF"),
    ("event_scheduler", "DISABLED"),
    ("skip_log_bin", "ON"),
    ("log_replica_updates", "OFF"),
    ("general_log", "OFF"),
    ("slow_query_log", "OFF"),
    (
        "log_error_services",
        "log_filter_internal;log_sink_internal",
    ),
    // Speed: an interrupted run starts again, and a finished directory is fsynced as a whole.
    ("innodb_doublewrite", "OFF"),
    ("innodb_flush_method", "nosync"),
    ("innodb_flush_log_at_trx_commit", "0"),
    ("innodb_fast_shutdown", "1"),
    ("innodb_log_writer_threads", "OFF"),
    ("innodb_buffer_pool_load_at_startup", "OFF"),
    ("replica_preserve_commit_order", "OFF"),
    ("innodb_deadlock_detect", "ON"),
    ("performance_schema", "OFF"),
    // Size: it must fit in any Pod and volume. Callers with a memory budget enlarge the pool.
    ("innodb_dedicated_server", "OFF"),
    ("innodb_buffer_pool_size", "64M"),
    ("innodb_buffer_pool_instances", "1"),
    ("innodb_redo_log_capacity", "32M"),
    ("innodb_read_io_threads", "4"),
    // InnoDB reserves redo log space for each permitted thread.
    ("innodb_thread_concurrency", "0"),
    // Limits for applications must not stop a copy.
    ("max_allowed_packet", "1G"),
    ("max_heap_table_size", "16G"),
    ("max_join_size", "18446744073709551615"),
    ("max_connections", "151"),
    ("max_user_connections", "0"),
    ("wait_timeout", "31536000"),
    ("net_read_timeout", "31536000"),
    ("lock_wait_timeout", "60"),
    // Policies: the original server accepted each statement, possibly before a policy existed.
    ("innodb_strict_mode", "OFF"),
    ("sql_require_primary_key", "OFF"),
    ("restrict_fk_on_non_standard_key", "OFF"),
    ("authentication_policy", "*,,"),
    ("mysql_native_password", "ON"),
    ("validate_password.policy", "LOW"),
    ("validate_password.length", "0"),
    ("validate_password.number_count", "0"),
    ("validate_password.mixed_case_count", "0"),
    ("validate_password.special_char_count", "0"),
    ("validate_password.check_user_name", "OFF"),
    // The same for the deprecated plugin.
    ("validate_password_policy", "LOW"),
    ("validate_password_length", "0"),
    ("validate_password_number_count", "0"),
    ("validate_password_mixed_case_count", "0"),
    ("validate_password_special_char_count", "0"),
    ("validate_password_check_user_name", "OFF"),
    // A dump and the initialization scripts assume these defaults. Binary logs carry their own.
    ("autocommit", "ON"),
    ("completion_type", "NO_CHAIN"),
    ("explicit_defaults_for_timestamp", "ON"),
    ("sql_generate_invisible_primary_key", "OFF"),
];

pub fn is_overridden(name: &str) -> bool {
    OVERRIDES.iter().any(|(known, _)| *known == name)
}

/// Renders the option file for an instance's my.cnf. Every option gets the prefix `loose_`, because
/// `--initialize` loads no plugins and each release series lacks some variables.
pub fn render(instance: &OptionFile) -> String {
    let inherited = instance
        .settings
        .iter()
        .filter(|it| !is_overridden(&it.name))
        .cloned();
    let plugins = forced::PLUGINS.map(|plugin| ("plugin_load_add", plugin));
    let variables = forced::VARIABLES.map(|(name, value, _)| (name, value));
    let own = plugins
        .iter()
        .chain(&variables)
        .chain(OVERRIDES)
        .map(|(name, value)| Setting::new(name, value));
    let file = OptionFile {
        settings: inherited.chain(own).collect(),
    };
    file.render_loose(|_| true)
}

/// Returns the statements that apply what mysqld cannot read from an option file. They need the
/// time zone tables. `installed` lists the URNs in `mysql.component`.
pub fn startup_statements(instance: &OptionFile, installed: &[String]) -> Vec<String> {
    let components = instance
        .components()
        .into_iter()
        .map(|name| format!("file://{name}"))
        .filter(|urn| !installed.contains(urn))
        .map(|urn| format!("INSTALL COMPONENT {}", quote::literal(&urn)));
    let zone = instance
        .get(TIME_ZONE)
        .map(quote::literal)
        .map(|zone| format!("SET GLOBAL time_zone={zone}"));
    components.chain(zone).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inherits_every_setting_that_is_not_overridden() {
        let instance = OptionFile::parse(
            "a-later-setting = 7\nskip-partial-revokes\ninnodb_buffer_pool_size = 9G\n\
             default_time_zone = Asia/Tokyo\nloose_katazuke_components = component_a,component_b",
        );
        let text = render(&instance);
        let settings = syntax::mycnf::options(&text).map(|(key, value)| Setting::new(key, &value));
        let file = OptionFile {
            settings: settings.collect(),
        };
        let value = |name| file.get(name);
        assert_eq!(value("a_later_setting"), Some("7"));
        assert_eq!(value("skip_partial_revokes"), Some("ON"));
        assert_eq!(value("binlog_format"), Some("ROW"));
        assert_eq!(value("innodb_buffer_pool_size"), Some("64M"));
        assert_eq!(value("innodb_doublewrite"), Some("OFF"));
        assert_eq!(
            startup_statements(&instance, &["file://component_a".to_owned()]),
            [
                "INSTALL COMPONENT 'file://component_b'",
                "SET GLOBAL time_zone='Asia/Tokyo'"
            ]
        );
    }
}
