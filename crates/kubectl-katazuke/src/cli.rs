//! Command-line definition. Flag names follow kubectl's where an equivalent exists.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;

use manifests::OPERATOR_NAMESPACE;

use crate::logs::parse_duration;

/// Inspect and operate MySQL clusters managed by Katazuke
#[derive(Debug, Parser)]
#[command(name = "kubectl-katazuke", bin_name = "kubectl katazuke", version)]
pub struct Cli {
    /// The kubeconfig file to use instead of $KUBECONFIG or ~/.kube/config
    #[arg(long, global = true)]
    pub kubeconfig: Option<PathBuf>,
    /// The kubeconfig context to use
    #[arg(long, global = true)]
    pub context: Option<String>,
    /// Namespace of the cluster (default: the context's namespace, or all for dashboard)
    #[arg(long, short, global = true)]
    pub namespace: Option<String>,
    /// Output format
    #[arg(long, short, global = true, value_enum, default_value_t = OutputFormat::Text)]
    pub output: OutputFormat,
    /// The subcommand to run
    #[command(subcommand)]
    pub command: Command,
}

/// Output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text
    Text,
    /// Machine-readable JSON
    Json,
    /// Text, with the MySQL and agent versions in a list of clusters
    Wide,
}

/// Top-level subcommands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// List clusters, worst first, or show one cluster's status and instances
    Status {
        /// Name of the MySQLCluster (default: list all in the namespace)
        cluster: Option<String>,
        /// List the clusters of all namespaces
        #[arg(long, short = 'A', conflicts_with = "cluster")]
        all_namespaces: bool,
        /// Show the list, and update it until interrupted
        #[arg(long, short, conflicts_with = "check")]
        watch: bool,
        /// Namespace of the operator, which reports replication lag and its next action
        #[arg(long, default_value = OPERATOR_NAMESPACE)]
        operator_namespace: String,
        /// Exit with code 6 if a cluster is not Ready, or the list is empty
        #[arg(long)]
        check: bool,
    },
    /// List, show or delete rolled-back transactions saved on the instances' volumes
    #[command(subcommand, name = "rolled-back", visible_alias = "tail")]
    RolledBack(RolledBackCommand),
    /// Request a planned change of primary
    Switchover(crate::switchover::SwitchoverArgs),
    /// Show the busiest statements, lock waits, oldest transactions and replication lag
    Top(crate::top::TopArgs),
    /// Serve a read-only page about all clusters on this machine
    Dashboard(crate::dashboard::DashboardArgs),
    /// Show the operator's latest observation, diagnosis and next action for a cluster
    Explain {
        /// Name of the MySQLCluster
        cluster: String,
        /// Namespace of the operator
        #[arg(long, default_value = OPERATOR_NAMESPACE)]
        operator_namespace: String,
    },
    /// Show the replication tree, semi-sync replicas and replication lag
    Topology {
        /// Name of the MySQLCluster
        cluster: String,
        /// Namespace of the operator
        #[arg(long, default_value = OPERATOR_NAMESPACE)]
        operator_namespace: String,
    },
    /// List events of a cluster, its Pods and its PVCs, oldest first
    Timeline {
        /// Name of the MySQLCluster
        cluster: String,
    },
    /// Print operator and instance logs, merged by timestamp
    Logs(LogsArgs),
    /// Run the MySQL client on an instance, by default as the application user
    Mysql(MysqlArgs),
    /// Check a mysqldump file for obstacles, then load it into the primary
    Import(ImportArgs),
    /// Print the application's connection details, including its password
    Credential {
        /// Name of the MySQLCluster
        cluster: String,
        /// Credential format (default: a table)
        #[arg(long, value_enum)]
        format: Option<CredentialFormat>,
    },
    /// Collect a support bundle, with secrets redacted
    Report {
        /// Name of the MySQLCluster
        cluster: String,
        /// Output file (default: CLUSTER-report.tar.gz)
        #[arg(long)]
        to: Option<String>,
        /// Namespace of the operator
        #[arg(long, default_value = OPERATOR_NAMESPACE)]
        operator_namespace: String,
    },
    /// Re-clone a replica onto a new PVC. Data that exists only on the old PVC is permanently lost
    /// when its retention period expires
    Rebuild {
        /// Name of the MySQLCluster
        cluster: String,
        /// Name of the instance
        instance: String,
        /// Confirm the rebuild; without this flag, only print a preview
        #[arg(long)]
        yes: bool,
    },
    /// Take an instance out of service: stop mysqld and keep the Pod and PVC
    Fence {
        /// Name of the MySQLCluster
        cluster: String,
        /// Name of the instance
        instance: String,
    },
    /// Return a fenced instance to service
    Unfence {
        /// Name of the MySQLCluster
        cluster: String,
        /// Name of the instance
        instance: String,
    },
    /// Restart all instances, one at a time
    Restart {
        /// Name of the MySQLCluster
        cluster: String,
    },
    /// Control work that waits for the maintenance window
    #[command(subcommand)]
    Maintenance(crate::maintenance::MaintenanceCommand),
    /// Compare the contents of a cluster's instances, or those of a standby and its source
    Compare(crate::compare::CompareArgs),
    /// End a standby's replication from spec.source and enable writes
    Promote(crate::promote::PromoteArgs),
    /// Move the writes to a cluster's standby, and make the cluster a standby without a copy
    Move(crate::move_writes::MoveArgs),
    /// Pause reconciliation of a cluster, including automatic failover
    Pause {
        /// Name of the MySQLCluster
        cluster: String,
    },
    /// Resume reconciliation of a paused cluster
    Resume {
        /// Name of the MySQLCluster
        cluster: String,
    },
    /// Start a restored or recreated cluster on the PVCs of its predecessor
    Adopt(crate::adopt::AdoptArgs),
    /// Delete a cluster. If spec.deletion.policy is Delete, this permanently deletes its data
    Delete {
        /// Name of the MySQLCluster
        cluster: String,
        /// Print a preview and exit with code 0
        #[arg(long, conflicts_with = "yes")]
        dry_run: bool,
        /// Confirm the deletion; without this flag, only print a preview
        #[arg(long)]
        yes: bool,
    },
    /// Take and list backups, and search the archived binary logs
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Create a new cluster from another cluster's backups, or take a cluster back in time
    Restore(RestoreArgs),
    /// Recover the rows that a bad statement deleted, changed or dropped
    Recover(crate::recover::RecoverArgs),
    /// Run game days (fault injection exercises) and view their results
    #[command(subcommand, name = "gameday")]
    GameDay(GameDayCommand),
    /// Print a shell completion script
    Completion {
        /// Shell to generate the script for
        shell: Shell,
    },
}

/// Arguments of `logs`.
#[derive(Debug, Args)]
pub struct LogsArgs {
    /// Name of the MySQLCluster
    pub cluster: String,
    /// Only show logs of this instance
    #[arg(long)]
    pub instance: Option<String>,
    /// Only show operator logs
    #[arg(long)]
    pub operator: bool,
    /// Only show logs newer than a duration, such as 90s, 30m, 2h or 1d
    #[arg(long, value_parser = parse_duration)]
    pub since: Option<i64>,
    /// Show logs of the instances' previous containers
    #[arg(long)]
    pub previous: bool,
    /// Namespace of the operator
    #[arg(long, default_value = OPERATOR_NAMESPACE)]
    pub operator_namespace: String,
}

/// Arguments of `mysql`.
#[derive(Debug, Args)]
pub struct MysqlArgs {
    /// Name of the MySQLCluster
    pub cluster: String,
    /// SQL statements to run (default: read standard input or start an interactive session)
    #[arg(long, short)]
    pub execute: Option<String>,
    /// Connect to a replica instead of the primary
    #[arg(long, conflicts_with = "instance")]
    pub replica: bool,
    /// Connect to this instance instead of the primary
    #[arg(long)]
    pub instance: Option<String>,
    /// Connect as the administrator, who can delete any data and make a replica writable
    #[arg(long)]
    pub admin: bool,
    /// Connect with an account that can read all databases and change none
    #[arg(long, conflicts_with = "admin")]
    pub read_only: bool,
    /// Arguments for the MySQL client; they appear in the API server's audit log
    #[arg(last = true)]
    pub arguments: Vec<String>,
}

/// Output formats of `credential`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum CredentialFormat {
    /// Shell variable assignments
    Env,
    /// A connection URI
    Uri,
    /// A MySQL option file
    #[value(name = "my.cnf")]
    MyCnf,
    /// The CA certificates for verifying the server
    Ca,
}

/// Subcommands of `rolled-back`.
#[derive(Debug, Subcommand)]
pub enum RolledBackCommand {
    /// List the newest archives of rolled-back transactions, or all archives of one instance
    List {
        /// Name of the MySQLCluster
        cluster: String,
        /// List all archives of this instance (requires exec in its Pod)
        instance: Option<String>,
    },
    /// Print an archive's statements and rows, or the raw log file
    Show {
        /// The archive to show
        #[command(flatten)]
        selector: ArchiveSelector,
        /// Print the raw log file, for a local mysqlbinlog
        #[arg(long)]
        raw: bool,
        /// File to print, if the archive has several
        #[arg(long, requires = "raw")]
        file: Option<String>,
    },
    /// Permanently delete an archive, which is the only copy of its transactions
    Drop {
        /// The archive to delete
        #[command(flatten)]
        selector: ArchiveSelector,
        /// Confirm the deletion; without this flag, only print a preview
        #[arg(long)]
        yes: bool,
    },
}

/// Subcommands of `backup`.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Take a backup now and wait for it. Exits with code 1 if it or its verification fails
    Create(BackupCreateArgs),
    /// List the newest backups, unfinished and failed MySQLBackups, and the restorable window
    List {
        /// Name of the MySQLCluster
        cluster: String,
    },
    /// Find transactions in the archived binary logs, and print the commands that undo them
    Search(BackupSearchArgs),
    /// List what deleted and replaced clusters have left in a store
    ListFormer(crate::backup::ListFormerArgs),
    /// Permanently delete the backups and binary logs of a former cluster
    DeleteFormer(crate::backup::DeleteFormerArgs),
}

/// Arguments of `backup search`.
#[derive(Debug, Args)]
pub struct BackupSearchArgs {
    /// Name of the MySQLCluster, or NAME/UID of a former cluster
    pub cluster: String,
    #[command(flatten)]
    pub store: crate::backup::StoreArgs,
    #[command(flatten)]
    pub filter: recovery::search::Filter,
}

/// Arguments of `backup create`.
#[derive(Debug, Args)]
pub struct BackupCreateArgs {
    /// Name of the MySQLCluster
    pub cluster: String,
    /// Name of the MySQLBackup (default: the cluster's name and a random suffix)
    #[arg(long)]
    pub name: Option<String>,
    /// Exit once the MySQLBackup is created
    #[arg(long)]
    pub no_wait: bool,
}

/// Arguments of `restore`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
pub struct RestoreArgs {
    /// Name of the new MySQLCluster, or with --replace of the existing one
    #[arg(value_name = "NAME")]
    pub name: String,
    /// MySQLCluster whose spec and backups are used; append /UID for the backups of an earlier cluster with its name
    #[arg(
        long,
        value_name = "CLUSTER[/UID]",
        required_unless_present = "replace"
    )]
    pub from: Option<String>,
    /// Replace the data of the existing cluster, which serves until the restore has succeeded and you confirm
    #[arg(long, conflicts_with_all = ["databases", "image", "replicas", "without_backups", "dry_run"])]
    pub replace: bool,
    /// With --replace: go back to the PVCs of the replaced cluster with this UID
    #[arg(long, value_name = "UID", requires = "replace", conflicts_with_all = ["from", "time", "before_gtid", "backup", "accept_inexact"])]
    pub volumes_of: Option<String>,
    /// With --replace: do not ask for confirmation
    #[arg(long, requires = "replace")]
    pub yes: bool,
    /// Restore up to this time, with Z, UTC or an offset, such as 2026-12-24T10:15:00+01:00 (default: the latest)
    #[arg(long, conflicts_with = "before_gtid")]
    pub time: Option<String>,
    /// Restore the transactions before this GTID
    #[arg(long, value_name = "GTID")]
    pub before_gtid: Option<String>,
    /// Backup ID or MySQLBackup name; without --time or --before-gtid, restore exactly this backup
    #[arg(long)]
    pub backup: Option<String>,
    /// Keep only this database; can be repeated (default: all)
    #[arg(long = "database", value_name = "DATABASE")]
    pub databases: Vec<String>,
    /// MySQL image, of the backup's release series (default: that of the source or of the backup)
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub image: Option<String>,
    /// Number of instances (default: that of the source)
    #[arg(long, value_parser = clap::value_parser!(i32).range(1..=9))]
    pub replicas: Option<i32>,
    /// Restore even if rows may be wrong, because the instances differed at that time
    #[arg(long)]
    pub accept_inexact: bool,
    /// Do not back up the new cluster, for example if it is temporary
    #[arg(long)]
    pub without_backups: bool,
    /// Only print the manifest
    #[arg(long)]
    pub dry_run: bool,
    /// Exit once the MySQLCluster is created
    #[arg(long)]
    pub no_wait: bool,
}

/// Subcommands of `gameday`.
#[derive(Debug, Subcommand)]
pub enum GameDayCommand {
    /// Run a GameDay now, regardless of its schedule. This injects real faults into the cluster
    Run {
        /// Name of the GameDay
        game_day: String,
        /// Run only this drill
        #[arg(long)]
        drill: Option<String>,
        /// Random seed for choosing replicas; reuse a run's seed to target the same ones
        #[arg(long, allow_negative_numbers = true)]
        seed: Option<i64>,
    },
    /// Stop active runs, revert their faults and keep their reports
    Stop {
        /// Name of a GameDayRun or GameDay (default: all runs in the namespace)
        name: Option<String>,
    },
    /// Print the results of a run as Markdown
    Report {
        /// Name of a GameDayRun, or of a GameDay to select its latest run
        name: String,
        /// Write a self-contained HTML report with plots to this file instead
        #[arg(long, value_name = "FILE")]
        html: Option<String>,
    },
    /// Print the RBAC objects that allow game days on a cluster, for kubectl apply
    Allow {
        /// Name of the MySQLCluster
        cluster: String,
        /// Namespace of the operator and the game day controller
        #[arg(long, default_value = OPERATOR_NAMESPACE)]
        operator_namespace: String,
    },
}

/// Selects one archive of rolled-back transactions.
#[derive(Debug, Args)]
pub struct ArchiveSelector {
    /// Name of the MySQLCluster
    pub cluster: String,
    /// Name of the instance; optional if the cluster has only one archive
    pub instance: Option<String>,
    /// Archive ID, as shown by rolled-back list
    pub id: Option<String>,
}

/// Arguments of `import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Name of the MySQLCluster
    pub cluster: String,
    /// Output of mysqldump, mariadb-dump, phpMyAdmin or a similar tool, plain or gzipped
    pub file: String,
    /// Destination for a dump without USE statements (default: the application's database)
    #[arg(long)]
    pub database: Option<String>,
    /// Only list the changes and obstacles
    #[arg(long)]
    pub dry_run: bool,
    /// Replace the existing tables that the dump drops or creates, which permanently deletes their data
    #[arg(long)]
    pub yes: bool,
}
