//! Lists everything that prevents copying a source or replicating from it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gtid::GtidSet;
use wire::source::SeedMethod;

use super::source::{SourceSession, first_columns};
use crate::commands::CommandError;
use crate::maintenance::list_names;
use crate::sql::session::column_text;

const VARIABLES_QUERY: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', \
     'version_compile_machine', 'gtid_mode', 'log_bin', 'binlog_format', 'log_slave_updates', \
     'log_replica_updates', 'lower_case_table_names', 'partial_revokes')";
const PLUGINS_QUERY: &str =
    "SELECT plugin_name FROM information_schema.plugins WHERE plugin_status='ACTIVE'";
/// A clone would install them, and they conflict with their successors.
const OLD_SEMI_SYNC_PLUGINS: [&str; 2] = ["rpl_semi_sync_master", "rpl_semi_sync_slave"];
const USER_TABLES: &str = "FROM information_schema.tables WHERE table_type='BASE TABLE' \
     AND table_schema NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema')";
const TABLE_SCAN_TIMEOUT: Duration = Duration::from_mins(5);

/// The first release with `SHOW REPLICA STATUS`.
const VERSION_MIN: Version = (8, 0, 22);
const REPLICATION_PRIVILEGES: [&str; 3] = ["SELECT", "REPLICATION SLAVE", "REPLICATION CLIENT"];
const CLONE_PRIVILEGES: [&str; 1] = ["BACKUP_ADMIN"];
const DUMP_PRIVILEGES: [&str; 4] = ["RELOAD", "SHOW VIEW", "TRIGGER", "EVENT"];

type Version = (u32, u32, u32);

fn parse_version(text: &str) -> Version {
    let mut numbers = text.split(['.', '-']).map(|it| it.parse().unwrap_or(0));
    let mut next = || numbers.next().unwrap_or(0);
    (next(), next(), next())
}

/// The instance that would replicate.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) version: String,
    pub(super) lower_case_table_names: String,
}

/// The source's configuration.
#[derive(Debug, Clone, Default)]
pub(super) struct SourceFacts {
    variables: BTreeMap<String, String>,
    /// The account's global privileges.
    privileges: BTreeSet<String>,
    plugins: Vec<String>,
    has_binlog_filter: bool,
}

/// The source's tables.
#[derive(Debug, Clone, Default)]
pub(super) struct TableFacts {
    non_innodb: Vec<String>,
    bytes: u64,
}

impl SourceFacts {
    /// Omits what the account may not read, so that the other obstacles are still found.
    pub(super) async fn query(source: &mut SourceSession) -> Result<Self, CommandError> {
        let variables = source.query(VARIABLES_QUERY).await?;
        let variables = variables
            .iter()
            .filter_map(|row| column_text(row, "Variable_name").zip(column_text(row, "Value")));
        let grants = source.query_texts("SHOW GRANTS").await?;
        let mut facts = Self {
            variables: variables.collect(),
            privileges: grants.iter().flat_map(|it| global_privileges(it)).collect(),
            plugins: source.query_texts(PLUGINS_QUERY).await?,
            has_binlog_filter: false,
        };
        if facts.privileges.contains("REPLICATION CLIENT") {
            let statement = match facts.version() >= (8, 2, 0) && !facts.is_mariadb() {
                true => "SHOW BINARY LOG STATUS",
                false => "SHOW MASTER STATUS",
            };
            let status = source.query(statement).await?;
            let filters = ["Binlog_Do_DB", "Binlog_Ignore_DB"]
                .map(|column| status.first().and_then(|row| column_text(row, column)));
            facts.has_binlog_filter = filters.iter().flatten().any(|it| !it.is_empty());
        }
        Ok(facts)
    }

    pub(super) fn variable(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    fn version(&self) -> Version {
        parse_version(self.variable("version"))
    }

    fn is_mariadb(&self) -> bool {
        self.variable("version").contains("MariaDB")
    }

    /// The obstacles to replication, given the privileges that the initial copy also needs.
    pub(super) fn obstacles(&self, target: &Target, more_privileges: &[&str]) -> Vec<String> {
        let mut obstacles = Vec::from_iter(self.version_obstacle(target));
        let replica_updates = match self.variables.contains_key("log_replica_updates") {
            true => "log_replica_updates",
            false => "log_slave_updates",
        };
        for (name, required) in [
            ("log_bin", "ON"),
            ("gtid_mode", "ON"),
            ("binlog_format", "ROW"),
            (replica_updates, "ON"),
        ] {
            let actual = self.variable(name);
            if actual != required {
                obstacles.push(format!(
                    "Set {name}={required} on the source (now '{actual}')."
                ));
            }
        }
        let case = self.variable("lower_case_table_names");
        if case != target.lower_case_table_names {
            obstacles.push(format!(
                "Create the cluster with lower_case_table_names: {case} in spec.config, as on the \
                 source."
            ));
        }
        if self.has_binlog_filter {
            obstacles.push(
                "Remove binlog-do-db and binlog-ignore-db on the source, or the standby would \
                 miss changes."
                    .to_owned(),
            );
        }
        let required = REPLICATION_PRIVILEGES.iter().chain(more_privileges);
        let missing: Vec<&str> = required
            .copied()
            .filter(|it| !self.privileges.contains(*it))
            .collect();
        if !missing.is_empty() {
            let missing = missing.join(", ");
            obstacles.push(format!("Grant {missing} ON *.* to the source account."));
        }
        obstacles
    }

    /// MySQL supports replication within a series, and to the next one.
    fn version_obstacle(&self, target: &Target) -> Option<String> {
        let (source, ours) = (self.version(), parse_version(&target.version));
        let action = if self.is_mariadb() || source < VERSION_MIN {
            "Use MySQL 8.0.22 or later as the source, or load a dump with kubectl katazuke import"
        } else if (source.0, source.1) > (ours.0, ours.1) {
            "Use a spec.image of the source's series or the next"
        } else if source < (8, 4, 0) && ours.0 > 8 {
            "Use MySQL 8.4 in spec.image, and upgrade after the promotion"
        } else {
            return None;
        };
        Some(format!(
            "MySQL {} cannot replicate from {}. {action}.",
            target.version,
            self.variable("version")
        ))
    }

    /// Why the clone plugin cannot be used, apart from privileges.
    fn clone_obstacles(&self, target: &Target) -> Vec<String> {
        let (source, ours) = (self.version(), parse_version(&target.version));
        let machine = self.variable("version_compile_machine");
        let has_plugin = |name: &str| self.plugins.iter().any(|plugin| plugin == name);
        let is_same_series = (source.0, source.1) == (ours.0, ours.1);
        [
            (is_same_series, "needs the same MySQL series on both sides"),
            (
                machine == std::env::consts::ARCH,
                "needs the same CPU architecture on both sides",
            ),
            (has_plugin("clone"), "needs the clone plugin on the source"),
            (
                !OLD_SEMI_SYNC_PLUGINS.into_iter().any(has_plugin),
                "needs a source without the plugins rpl_semi_sync_master and rpl_semi_sync_slave",
            ),
        ]
        .into_iter()
        .filter(|(is_met, _)| !is_met)
        .map(|(_, need)| format!("A clone {need}; otherwise set spec.source.seed to Logical."))
        .collect()
    }

    /// Selects the method of the initial copy, and lists the obstacles to it and to replication.
    pub(super) fn plan_seed(
        &self,
        target: &Target,
        requested: Option<SeedMethod>,
        (tables, free_bytes): (&TableFacts, u64),
    ) -> (SeedMethod, Vec<String>) {
        let clone_obstacles = self.clone_obstacles(target);
        let has = |all: &[&str]| all.iter().all(|it| self.privileges.contains(*it));
        let prefers_clone =
            clone_obstacles.is_empty() && (has(&CLONE_PRIVILEGES) || !has(&DUMP_PRIVILEGES));
        let method = requested.unwrap_or(match prefers_clone {
            true => SeedMethod::Clone,
            false => SeedMethod::Logical,
        });
        let mut obstacles = match method {
            SeedMethod::Clone => {
                [self.obstacles(target, &CLONE_PRIVILEGES), clone_obstacles].concat()
            }
            SeedMethod::Logical => self.obstacles(target, &DUMP_PRIVILEGES),
        };
        let convert = |names| format!("Convert these tables to InnoDB: {names}.");
        obstacles.extend(list_names(&tables.non_innodb).map(convert));
        if tables.bytes > free_bytes {
            obstacles.push(format!(
                "Increase spec.storage.size: the source has {} MiB of tables, and the volume has \
                 {} MiB free.",
                tables.bytes >> 20,
                free_bytes >> 20
            ));
        }
        (method, obstacles)
    }
}

impl TableFacts {
    pub(super) async fn query(source: &mut SourceSession) -> Result<Self, CommandError> {
        // Otherwise the source would cache the statistics in its data dictionary. Older servers
        // ignore the statement's comment.
        source
            .query("/*!80003 SET SESSION information_schema_stats_expiry=0 */")
            .await?;
        let names = format!(
            "SELECT CONCAT(table_schema, '.', table_name) {USER_TABLES} AND engine<>'InnoDB' \
             ORDER BY 1 LIMIT 10"
        );
        let size =
            format!("SELECT SUM(data_length + index_length) {USER_TABLES} AND engine='InnoDB'");
        let names = source
            .query_with_timeout(&names, TABLE_SCAN_TIMEOUT)
            .await?;
        let size = source.query_with_timeout(&size, TABLE_SCAN_TIMEOUT).await?;
        Ok(Self {
            non_innodb: first_columns(&names),
            bytes: first_columns(&size).concat().parse().unwrap_or(0),
        })
    }
}

/// The obstacle in the GTID history of a standby that has data, if any.
pub(super) fn history_obstacle(
    executed: &GtidSet,
    source_executed: &GtidSet,
    source_purged: &GtidSet,
) -> Option<String> {
    if !executed.is_empty() && executed.intersect(source_executed).is_empty() {
        return Some(
            "The source has none of this cluster's transactions. Correct spec.source.host."
                .to_owned(),
        );
    }
    // The set is not named, because it grows with every purge.
    (!executed.contains(source_purged)).then(|| {
        "The source has purged binary logs that the standby needs. Raise \
         binlog_expire_logs_seconds on the source, and create the standby again."
            .to_owned()
    })
}

/// Parses a line of `SHOW GRANTS`. Only grants on `*.*` yield privileges.
pub(super) fn global_privileges(grant: &str) -> Vec<String> {
    let list = grant
        .strip_prefix("GRANT ")
        .and_then(|it| it.split_once(" ON *.* TO "));
    // A quote belongs to the name of an object or role that merely contains those words.
    let list = list.map(|(list, _)| list).filter(|it| !it.contains('`'));
    let names = list.into_iter().flat_map(|list| list.split(','));
    names.map(|name| name.trim().to_owned()).collect()
}

#[cfg(test)]
mod tests;
