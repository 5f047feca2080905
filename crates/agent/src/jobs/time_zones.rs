//! Brings a server's time zone tables up to date with the image, in one unlogged transaction.

use std::{fs, process::Command, time::Duration};

use server::time_zones::{self, CONVERTER, ZONEINFO_DIR};
use sha2::{Digest, Sha256};
use tokio::time::timeout;

use crate::mysqld::child::ProcessManager;
use crate::options::Options;
use crate::sql::session::{Login, Session, SqlError, column_texts};

const CONVERTER_TIMEOUT: Duration = Duration::from_secs(20);
const STATEMENT_TIMEOUT: Duration = Duration::from_mins(1);
/// A name with this prefix identifies the loaded rules. It is stored among the time zone names so
/// that it commits with them, and is cloned, restored and deleted with them.
const VERSION_PREFIX: &str = "Katazuke/";
const NAME_INSERT: &str = "INSERT INTO time_zone_name ";
/// Finds the rules that have been replaced.
const UNNAMED_QUERY: &str = "SELECT time_zone_id AS id FROM time_zone \
     EXCEPT SELECT time_zone_id FROM time_zone_name";
const RULE_TABLES: [&str; 3] = [
    "time_zone",
    "time_zone_transition",
    "time_zone_transition_type",
];

pub(super) type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The time zone rules of the image.
pub(super) struct Rules {
    version: String,
    statements: Vec<String>,
}

impl Rules {
    pub(super) async fn read(
        options: &Options,
        children: &ProcessManager,
    ) -> Result<Self, Failure> {
        let script = convert_zoneinfo(options, children).await?;
        let version = format!("{VERSION_PREFIX}{:.32x}", Sha256::digest(&script));
        let mut statements = Vec::new();
        for statement in time_zones::statements(&script)? {
            if let Some(rest) = statement.strip_prefix(NAME_INSERT) {
                // Points an existing name at its new rules. Names that the image lacks are kept,
                // because events and settings may use them.
                statements.push(format!("REPLACE INTO time_zone_name {rest}"));
            } else if !statement.starts_with("TRUNCATE ")
                && !["START TRANSACTION", "COMMIT"].contains(&statement)
            {
                statements.push(statement.to_owned());
            }
        }
        Ok(Self {
            version,
            statements,
        })
    }

    pub(super) async fn are_loaded(&self, session: &mut Session) -> Result<bool, SqlError> {
        let version = &self.version;
        let query = format!("SELECT 1 FROM mysql.time_zone_name WHERE name='{version}'");
        Ok(!session.query(&query).await?.is_empty())
    }

    /// An error drops the session and rolls the transaction back, so the previous rules remain.
    pub(super) async fn load(&self, login: &Login) -> Result<(), SqlError> {
        let start = [
            "SET SESSION sql_log_bin=0, SESSION long_query_time=3600".to_owned(),
            "START TRANSACTION".to_owned(),
            format!("DELETE FROM mysql.time_zone_name WHERE name LIKE '{VERSION_PREFIX}%'"),
        ];
        let version = format!("{NAME_INSERT} VALUES ('{}', @time_zone_id)", self.version);
        let mut loader = Session::open(login.clone()).await?;
        for statement in start.iter().chain(&self.statements).chain([&version]) {
            loader
                .execute_with_timeout(statement, STATEMENT_TIMEOUT)
                .await?;
        }
        // A statement that writes one of these tables may not read another.
        let rows = loader.query(UNNAMED_QUERY).await?;
        let unnamed = column_texts::<Vec<_>>(&rows, "id").join(",");
        if !unnamed.is_empty() {
            for table in RULE_TABLES {
                let statement = format!("DELETE FROM {table} WHERE time_zone_id IN ({unnamed})");
                loader
                    .execute_with_timeout(&statement, STATEMENT_TIMEOUT)
                    .await?;
            }
        }
        loader
            .execute_with_timeout("COMMIT", STATEMENT_TIMEOUT)
            .await?;
        tracing::info!("loaded the time zone tables");
        Ok(())
    }
}

async fn convert_zoneinfo(options: &Options, children: &ProcessManager) -> Result<String, Failure> {
    let path = options.tmp_dir.join("time-zones.sql");
    let mut command = Command::new(options.mysqld.with_file_name(CONVERTER));
    let child = children
        .spawn_with_stdout(command.arg(ZONEINFO_DIR), fs::File::create(&path)?.into())
        .map_err(|error| format!("failed to start {CONVERTER}: {error}"))?;
    let exit_status = match timeout(CONVERTER_TIMEOUT, child.wait()).await {
        Ok(exit_status) => exit_status,
        Err(_) => child.kill().await,
    };
    let script = fs::read_to_string(&path)?;
    fs::remove_file(&path)?;
    if exit_status.code != Some(0) {
        return Err(format!("{CONVERTER} {ZONEINFO_DIR} failed ({exit_status})").into());
    }
    Ok(script)
}
