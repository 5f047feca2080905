//! Loads the time zone tables and installs components during startup. Each instance does this for
//! itself without binary logging, so no GTIDs result. A failure causes only a warning.

use std::{fs, process::Command, time::Duration};

use server::{
    option_file::OptionFile,
    time_zones::{self, CONVERTER, ZONEINFO_DIR},
};
use tokio::time::timeout;

use crate::error::{CommandError, failed_to};
use crate::mysqld::child::ProcessManager;
use crate::mysqld::config_validation::{missing_libraries, query_names};
use crate::mysqld::my_cnf;
use crate::options::Options;
use crate::sql::quote;
use crate::sql::session::{Login, Session, SqlError};
use crate::state::Agent;
use crate::state::running::RunningMysqld;
use crate::volume::disk_space::read_disk_space;

const CONVERTER_TIMEOUT: Duration = Duration::from_secs(20);
/// Room for the time zone tables and their undo logs.
const FREE_BYTES_MIN: u64 = 64 << 20;

/// What must be undone after the update, even if an earlier attempt was interrupted.
#[derive(Debug, Default)]
pub(crate) struct SystemTables {
    is_writable: bool,
    is_scheduler_paused: bool,
}

impl SystemTables {
    /// Writes only if something is missing or obsolete.
    pub(crate) async fn update(
        &mut self,
        agent: &Agent,
        running: &RunningMysqld,
        session: &mut Session,
        previous: &OptionFile,
        file: &OptionFile,
    ) -> Result<(), SqlError> {
        self.restore_read_only(session).await?;
        let failure = self
            .load_time_zones(&agent.options, &agent.children, running, session)
            .await
            .err();
        agent.notices.set_warning("TimeZonesNotLoaded", failure.map(|error| format!(
            "The time zone tables could not be loaded, so named time zones do not work. Correct \
             the cause and delete the Pod: {error}")));
        let failure = self.update_extensions(session, previous, file).await.err();
        agent.notices.set_warning(
            "ExtensionsNotLoaded",
            failure.map(|error| {
                format!(
                    "Some plugins or components are not in effect. Correct plugin_load_add or \
             spec.components: {error}"
                )
            }),
        );
        self.restore_read_only(session).await
    }

    /// `read_only` and `offline_mode` still exclude applications, but not privileged events.
    async fn allow_writes(&mut self, session: &mut Session) -> Result<(), SqlError> {
        if query_names(session, "SELECT @@GLOBAL.event_scheduler AS name").await? == ["ON"] {
            self.is_scheduler_paused = true;
            session.execute("SET GLOBAL event_scheduler=OFF").await?;
        }
        self.is_writable = true;
        session.execute("SET GLOBAL super_read_only=OFF").await
    }

    async fn restore_read_only(&mut self, session: &mut Session) -> Result<(), SqlError> {
        if self.is_writable {
            session.execute("SET GLOBAL super_read_only=ON").await?;
        }
        if self.is_scheduler_paused {
            session.execute("SET GLOBAL event_scheduler=ON").await?;
        }
        *self = Self::default();
        Ok(())
    }

    async fn load_time_zones(
        &mut self,
        options: &Options,
        children: &ProcessManager,
        running: &RunningMysqld,
        session: &mut Session,
    ) -> Result<(), Failure> {
        if !session.query(time_zones::LOADED_QUERY).await?.is_empty() {
            return Ok(());
        }
        if read_disk_space(&options.agent_dir).free_bytes < FREE_BYTES_MIN {
            return Err("the volume has less than 64 MiB free".into());
        }
        let script = convert_zoneinfo(options, children).await?;
        let statements = time_zones::statements(&script)?;
        self.allow_writes(session).await?;
        Ok(insert_time_zones(&running.login, &statements).await?)
    }

    /// Components that an administrator installed with SQL are kept. MySQL does not write these
    /// statements to the binary log.
    async fn update_extensions(
        &mut self,
        session: &mut Session,
        previous: &OptionFile,
        file: &OptionFile,
    ) -> Result<(), Failure> {
        let missing = missing_libraries(session, file).await?;
        let mut errors: Vec<_> = missing
            .iter()
            .map(|name| format!("the image has no {name}.so"))
            .collect();
        let installed =
            query_names(session, "SELECT component_urn AS name FROM mysql.component").await?;
        let desired = file.components();
        let obsolete = previous
            .components()
            .into_iter()
            .rev()
            .filter(|it| !desired.contains(it));
        for name in obsolete.chain(desired.iter().copied()) {
            let urn = format!("file://{name}");
            let verb = match (desired.contains(&name), installed.contains(&urn)) {
                (true, false) if !missing.contains(&name) => "INSTALL",
                (false, true) => "UNINSTALL",
                _ => continue,
            };
            self.allow_writes(session).await?;
            let result = session
                .execute(&format!("{verb} COMPONENT {}", quote::literal(&urn)))
                .await;
            errors.extend(result.err().map(|error| error.to_string()));
        }
        let query = "SELECT TRIM(TRAILING '.so' FROM plugin_library) AS name \
             FROM information_schema.plugins WHERE plugin_status = 'ACTIVE'";
        let active = query_names(session, query).await?;
        for name in file.plugin_libraries() {
            if !missing.contains(&name) && !active.iter().any(|it| it == name) {
                errors.push(format!("no plugin of {name}.so is active"));
            }
        }
        if errors.is_empty() {
            Ok(())
        } else {
            Err(errors.join("; ").into())
        }
    }
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Gives a new temporary server the time zones and components of an instance. A failure is only
/// logged: a statement that needs them fails by itself, and the instance reports the cause.
pub(crate) async fn complete_temporary(
    options: &Options,
    children: &ProcessManager,
    login: &Login,
) -> Result<(), CommandError> {
    let file = my_cnf::read_selected(options).map_err(failed_to("read my.cnf"))?;
    let loaded = async {
        let script = convert_zoneinfo(options, children).await?;
        Ok::<_, Failure>(insert_time_zones(login, &time_zones::statements(&script)?).await?)
    };
    if let Err(error) = loaded.await {
        tracing::warn!(%error, "failed to load the temporary server's time zone tables");
    }
    let mut session = Session::open(login.clone()).await?;
    for statement in server::temporary::startup_statements(&file, &[]) {
        if let Err(error) = session.execute(&statement).await {
            tracing::warn!(%error, "the temporary server rejected a setting");
        }
    }
    Ok(())
}

/// An error drops the session and rolls the transaction back.
async fn insert_time_zones(login: &Login, statements: &[&str]) -> Result<(), SqlError> {
    let mut loader = Session::open(login.clone()).await?;
    loader
        .execute("SET SESSION sql_log_bin=0, SESSION long_query_time=3600")
        .await?;
    for statement in statements {
        loader.execute(statement).await?;
    }
    tracing::info!("loaded the time zone tables");
    Ok(())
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
