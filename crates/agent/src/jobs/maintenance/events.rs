//! Keeps enabled scheduled events running after a change of primary.
//!
//! A replica stores every event as `REPLICA_SIDE_DISABLED`, whether it is enabled or not. The
//! primary therefore records each event's status in a replicated table, which is created with the
//! first event. Its successor enables an event only if that record covers the event's last change.
//! Only a writable primary writes, so there are no errant transactions.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use mysql_async::Row;
use tokio::time::{sleep, timeout};

use super::{CHECK_INTERVAL, IDLE_DELAY, RETRY_INTERVAL};
use crate::error::CommandError;
use crate::mysqld::credentials::Credentials;
use crate::operations::is_serving_writes;
use crate::sql::quote;
use crate::sql::session::{SESSION_SETTINGS, Session, SqlError, column_text};
use crate::state::Agent;
use crate::state::running::RunningMysqld;
use crate::util::schedule::sleep_aligned;
use crate::util::{list_names, lock};

const WARNING: &str = "ScheduledEventsNotEnabled";
const EVENTS_MAX: usize = 1000;
const SWITCHOVER_TIMEOUT: Duration = Duration::from_millis(500);
const ER_NO_SUCH_TABLE: u16 = 1146;

const TABLE: &str = "mysql.katazuke_events";
const TABLE_DEFINITION: &str = "(event_schema VARCHAR(64), event_name VARCHAR(64), \
     enabled BOOLEAN NOT NULL, altered BIGINT NOT NULL, PRIMARY KEY (event_schema, event_name)) \
     ENGINE=InnoDB COLLATE=utf8mb4_bin";
/// An event that a user set to `DISABLE ON REPLICA` on this server counts as disabled.
const EVENTS_QUERY: &str = "SELECT event_schema AS event_schema, event_name AS event_name, \
     status='ENABLED' AS enabled, FLOOR(UNIX_TIMESTAMP(last_altered)) AS altered, \
     status NOT IN ('ENABLED', 'DISABLED') AND originator <> @@global.server_id AS inherited, \
     definer AS definer, character_set_client AS charset, collation_connection AS collation_name \
     FROM information_schema.events ORDER BY 1, 2";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct EventName {
    schema: String,
    name: String,
}

impl EventName {
    fn key(&self) -> String {
        quote::literals([&self.schema, &self.name])
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Status {
    enabled: bool,
    /// Unix time of the last `CREATE EVENT` or `ALTER EVENT`, which is equal on all instances.
    altered: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    ThisServer,
    Replicated,
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Keep,
    Record,
    Enable,
    ReportUnknown,
}

fn next_step(origin: Origin, live: Status, recorded: Option<Status>) -> Step {
    match origin {
        Origin::ThisServer if recorded == Some(live) => Step::Keep,
        Origin::ThisServer => Step::Record,
        Origin::Replicated => match recorded.filter(|recorded| recorded.altered >= live.altered) {
            Some(recorded) if recorded.enabled => Step::Enable,
            Some(_) => Step::Keep,
            None => Step::ReportUnknown,
        },
    }
}

fn parse_status(row: &Row) -> Option<(EventName, Status)> {
    let name = EventName {
        schema: column_text(row, "event_schema")?,
        name: column_text(row, "event_name")?,
    };
    let status = Status {
        enabled: column_text(row, "enabled")? == "1",
        altered: column_text(row, "altered")?.parse().ok()?,
    };
    Some((name, status))
}

pub(super) async fn run(agent: &Agent, running: &RunningMysqld) {
    let mut changes = agent.published.server_changes();
    loop {
        sleep_aligned(CHECK_INTERVAL).await;
        changes.wait(IDLE_DELAY).await;
        if !lock(&running.state).is_writable_primary() {
            agent.notices.set_warning(WARNING, None);
        } else if let Err(error) = reconcile(agent, running).await
            && is_serving_writes(&agent.published, running)
        {
            let message = format!(
                "Scheduled events may not follow the primary. Check their status with SHOW \
                 EVENTS. Cause: {error}"
            );
            agent.notices.set_warning(WARNING, Some(message));
            sleep(RETRY_INTERVAL).await;
        }
    }
}

/// Records the latest changes while the primary still accepts writes.
pub(crate) async fn record_before_switchover(agent: &Arc<Agent>) {
    let Some(running) = agent.mysqld_slot.running() else {
        return;
    };
    let agent = Arc::clone(agent);
    // A separate task keeps its connection when the timeout expires.
    let task = tokio::spawn(async move { reconcile(&agent, &running).await });
    if !matches!(timeout(SWITCHOVER_TIMEOUT, task).await, Ok(Ok(Ok(())))) {
        tracing::warn!("failed to record the status of scheduled events before the switchover");
    }
}

async fn reconcile(agent: &Agent, running: &RunningMysqld) -> Result<(), CommandError> {
    let session = &mut *running.events_session.lock().await;
    if !is_serving_writes(&agent.published, running) {
        return Ok(());
    }
    let mut reconciler = EventReconciler {
        agent,
        running,
        session,
    };
    reconciler.reconcile().await
}

struct EventReconciler<'a> {
    agent: &'a Agent,
    running: &'a RunningMysqld,
    session: &'a mut Session,
}

impl EventReconciler<'_> {
    async fn reconcile(&mut self) -> Result<(), CommandError> {
        let query = format!("{EVENTS_QUERY} LIMIT {}", EVENTS_MAX + 1);
        let events = self.session.query_without_timeout(&query).await?;
        if events.is_empty() {
            self.agent.notices.set_warning(WARNING, None);
            return Ok(());
        }
        let mut recorded = self.read_records().await?;
        let mut changes = Vec::new();
        let mut inherited = Vec::new();
        let mut manual = Vec::new();
        for row in &events {
            let Some((event, live)) = parse_status(row) else {
                continue;
            };
            let origin = match column_text(row, "inherited").as_deref() {
                Some("0") => Origin::ThisServer,
                _ => Origin::Replicated,
            };
            match next_step(origin, live, recorded.remove(&event)) {
                Step::Keep => {}
                Step::Record => changes.push(format!(
                    "({},{},{})",
                    event.key(),
                    live.enabled,
                    live.altered
                )),
                Step::Enable if self.app_could_impersonate_definer(&event, row).await? => {
                    manual.push(format!("{}.{}", event.schema, event.name));
                }
                Step::Enable => inherited.push((event, row)),
                Step::ReportUnknown => manual.push(format!("{}.{}", event.schema, event.name)),
            }
        }
        if !changes.is_empty() {
            self.write(&format!(
                "REPLACE INTO {TABLE} VALUES {}",
                changes.join(",")
            ))
            .await?;
        }
        for dropped in recorded.keys() {
            let key = dropped.key();
            let sql = format!("DELETE FROM {TABLE} WHERE (event_schema, event_name) = ({key})");
            self.write(&sql).await?;
        }
        self.enable_all(&inherited).await?;
        if events.len() > EVENTS_MAX {
            return Err(CommandError::Failed(format!(
                "there are more than {EVENTS_MAX} events"
            )));
        }
        let message = list_names(&manual).map(|names| {
            format!(
                "Scheduled events do not run because their status on the former primary is \
                 unknown, or the application account can alter them but is not their definer: \
                 {names}. Run ALTER EVENT … ENABLE or DISABLE as each event's definer."
            )
        });
        self.agent.notices.set_warning(WARNING, message);
        Ok(())
    }

    /// The application could replace the body of such an event just before `ALTER DEFINER`, and
    /// that body would then run with the definer's privileges.
    async fn app_could_impersonate_definer(
        &mut self,
        event: &EventName,
        row: &Row,
    ) -> Result<bool, CommandError> {
        let user = Credentials::read(&self.agent.options.app_dir)?.user;
        if column_text(row, "definer") == Some(format!("{user}@%")) {
            return Ok(false);
        }
        let user = quote::literal(&user);
        let schema = quote::literal(&event.schema);
        let query = format!(
            "SELECT 1 FROM mysql.db WHERE user={user} AND host='%' AND event_priv='Y' \
             AND ({schema} = db OR {schema} LIKE db ESCAPE X'5C')"
        );
        Ok(!self.session.query_without_timeout(&query).await?.is_empty())
    }

    async fn read_records(&mut self) -> Result<BTreeMap<EventName, Status>, CommandError> {
        let query = format!("SELECT * FROM {TABLE}");
        match self.session.query_without_timeout(&query).await {
            Ok(rows) => Ok(rows.iter().filter_map(parse_status).collect()),
            Err(error) if error.code() == Some(ER_NO_SUCH_TABLE) => {
                let sql = format!("CREATE TABLE IF NOT EXISTS {TABLE} {TABLE_DEFINITION}");
                self.write(&sql).await?;
                Ok(BTreeMap::new())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Continues after a failure, and returns the first error.
    async fn enable_all(&mut self, events: &[(EventName, &Row)]) -> Result<(), CommandError> {
        let mut enabled = Vec::new();
        let mut result = Ok(());
        for (event, row) in events {
            let outcome = self.enable(event, row).await;
            self.restore_session().await?;
            if outcome.is_ok() {
                enabled.push(format!("{}.{}", event.schema, event.name));
            }
            result = result.and(outcome);
        }
        if let Some(names) = list_names(&enabled) {
            let message = format!("Enabled the former primary's scheduled events: {names}.");
            self.agent
                .notices
                .record_repair("ScheduledEventsEnabled", &message);
        }
        result
    }

    async fn enable(&mut self, event: &EventName, row: &Row) -> Result<(), CommandError> {
        let column = |name| column_text(row, name).unwrap_or_default();
        // Record the time of the ALTER first, so that the record is valid after a crash in between.
        self.session
            .execute("SET SESSION timestamp=UNIX_TIMESTAMP()")
            .await?;
        self.write(&format!(
            "REPLACE INTO {TABLE} VALUES ({},TRUE,UNIX_TIMESTAMP())",
            event.key()
        ))
        .await?;
        // ALTER EVENT would replace the definer and the character set with those of the session.
        let definer = column("definer");
        let (user, host) = definer.rsplit_once('@').unwrap_or((&definer, ""));
        let alter = format!(
            "ALTER DEFINER={} EVENT {}.{} ENABLE",
            quote::account(user, host),
            quote::identifier(&event.schema),
            quote::identifier(&event.name),
        );
        let charset = column("charset");
        if !alter.is_ascii() && !charset.starts_with("utf8") {
            return Err(CommandError::Failed(format!(
                "`{alter}` must be run manually, with character set {charset}"
            )));
        }
        let set_charset = format!(
            "SET SESSION character_set_client={}, SESSION collation_connection={}",
            quote::literal(&charset),
            quote::literal(&column("collation_name")),
        );
        self.session.execute(&set_charset).await?;
        self.write(&alter).await
    }

    async fn restore_session(&mut self) -> Result<(), SqlError> {
        self.session
            .execute(&format!("{SESSION_SETTINGS}, SESSION timestamp=DEFAULT"))
            .await
    }

    /// Has no timeout, because an abandoned commit would keep waiting and hold a connection.
    async fn write(&mut self, statement: &str) -> Result<(), CommandError> {
        if !is_serving_writes(&self.agent.published, self.running) {
            return Err(CommandError::not_writable());
        }
        self.session.query_without_timeout(statement).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn enables_only_events_recorded_as_enabled_since_their_last_change() {
        let on = |altered| Status {
            enabled: true,
            altered,
        };
        let off = |altered| Status {
            enabled: false,
            altered,
        };
        for (origin, recorded, step) in [
            (Origin::Replicated, Some(on(10)), Step::Enable),
            (Origin::Replicated, Some(on(11)), Step::Enable),
            (Origin::Replicated, Some(on(9)), Step::ReportUnknown),
            (Origin::Replicated, None, Step::ReportUnknown),
            (Origin::Replicated, Some(off(10)), Step::Keep),
            (Origin::ThisServer, Some(on(10)), Step::Record),
            (Origin::ThisServer, Some(off(10)), Step::Keep),
        ] {
            assert_eq!(
                next_step(origin, off(10), recorded),
                step,
                "{origin:?} {recorded:?}"
            );
        }
    }
}
