//! Commands that enable and disable writes and client access. A server counts as read-only only
//! after `SET GLOBAL super_read_only` has returned (fact 9).

use std::time::Duration;

use tokio::time::{Instant, sleep};
use wire::{AgentState, Outcome, Refusal, Server, Stamp};

use super::{
    ActError, Hands,
    promote::{leave_source, set_semi_sync},
};
use crate::{
    lock, outsiders,
    sql::{
        accounts::{CLIENTS, kill_clients},
        session::text,
    },
    strictness::Serving,
};

const LOCK_WAIT_TIMEOUT: u16 = 1205;
/// Extra time allowed beyond a server-side timeout.
const GRACE: Duration = Duration::from_secs(2);

/// A self-fence lasts until a newer HA record names this server as primary, after an aborted
/// failover or an adoption. Both may keep the epoch, so versions are compared (R2).
pub(crate) fn not_fenced(state: &AgentState, stamp: Stamp) -> Result<(), ActError> {
    match state.self_fenced {
        Some(fence) if fence.version >= stamp.version => Err(ActError::wrong_state(format!(
            "the instance fenced itself at HA record version {}",
            fence.version
        ))),
        Some(_) | None => Ok(()),
    }
}

/// Enables writes and client access on the primary.
pub(crate) async fn open(hands: &mut Hands<'_>, stamp: Stamp, k: u32) -> Result<Outcome, ActError> {
    let state = hands.agent.state();
    not_fenced(&state, stamp)?;
    if state.terminating {
        return Err(ActError::wrong_state("the Pod is being deleted"));
    }
    let server = hands.observe().await?;
    if server.is_replica() {
        return Err(ActError::wrong_state(
            "the instance is still configured as a replica",
        ));
    }
    if k > 0 && !(server.semi_sync.enabled && server.semi_sync.k == k) {
        return Err(ActError::wrong_state(format!(
            "semi-sync must be enabled with {k} required acknowledgements \
             (enabled: {}, current: {})",
            server.semi_sync.enabled, server.semi_sync.k
        )));
    }
    let serving = Serving {
        epoch: stamp.epoch,
        k,
    };
    if k == 0 {
        hands.agent.note_not_strict(serving)?;
    }
    {
        let mut facts = lock(&hands.running.facts);
        facts.serving = Some(serving);
        facts.read_only = false;
    }
    // Disabling `super_read_only` leaves `read_only` on, so that is disabled separately.
    hands.session.run("SET GLOBAL super_read_only=OFF").await?;
    if k > 0 {
        // Account statements are now allowed, while client writes are still blocked.
        outsiders::keep_out(hands.agent, &mut hands.session).await?;
    }
    hands.session.run("SET GLOBAL read_only=OFF").await?;
    hands.session.run("SET GLOBAL offline_mode=OFF").await?;
    hands.observe().await?;
    tell_of_events(hands).await;
    Ok(Outcome::Done)
}

/// Scheduled events created on another primary are disabled here. Their original status is not
/// replicated (MySQL's `check_originator_id`), so the user must enable them.
async fn tell_of_events(hands: &mut Hands<'_>) {
    let statement = "SELECT CONCAT(event_schema, '.', event_name) AS event \
         FROM information_schema.events WHERE status LIKE '%SIDE_DISABLED' LIMIT 10";
    let events = hands.session.rows(statement).await.unwrap_or_default();
    let events: Vec<String> = events.iter().filter_map(|row| text(row, "event")).collect();
    if !events.is_empty() {
        tracing::warn!(
            events = events.join(", "),
            "scheduled events from a former primary are disabled; enable them with ALTER EVENT \
             … ENABLE"
        );
    }
}

/// Changes the required acknowledgements on the current primary.
pub(crate) async fn semi_sync(
    hands: &mut Hands<'_>,
    stamp: Stamp,
    k: u32,
) -> Result<Outcome, ActError> {
    let before = lock(&hands.running.facts).serving;
    if let Some(serving) = before.filter(|serving| serving.k > k) {
        if k == 0 {
            // Record this first: disabling semi-sync confirms waiting and later commits without a
            // replica copy (fact 6).
            hands.agent.note_not_strict(serving)?;
        }
        // Lower the expected count first, so that the poll does not treat the change as a
        // violation.
        serves_with(hands, stamp, k);
    }
    let outcome = set_semi_sync(hands, k).await?;
    serves_with(hands, stamp, k);
    Ok(outcome)
}

fn serves_with(hands: &Hands<'_>, stamp: Stamp, k: u32) {
    if let Some(serving) = lock(&hands.running.facts).serving.as_mut() {
        *serving = Serving {
            epoch: stamp.epoch,
            k,
        };
    }
}

/// Disables writes and client access. If `super_read_only` times out, the server keeps serving.
pub(crate) async fn freeze(hands: &mut Hands<'_>, bound: Duration) -> Result<Outcome, ActError> {
    let server = hands.observe().await?;
    if !server.read_only {
        // Under load some commits are always waiting briefly. The timeout distinguishes them from
        // stalled ones (fact 23).
        shut(hands, bound).await?;
    }
    {
        let mut facts = lock(&hands.running.facts);
        facts.serving = None;
        // This drift applied to a writable server. The poll will refresh it.
        facts.drift.clear();
    }
    // Reject new connections while the Service still routes here.
    hands.session.run("SET GLOBAL offline_mode=ON").await?;
    kill_clients(&mut hands.session).await?;
    let server = hands.observe().await?;
    if server.replication.is_some() {
        // The primary replicates from an external source, and the applier ignores read-only mode.
        leave_source(hands, server).await?;
        hands.observe().await?;
    }
    Ok(Outcome::Done)
}

/// Sets `super_read_only` with a server-side timeout. MySQL waits separately for `read_only` and
/// `super_read_only`, so each gets half of the time (fact 28).
pub(crate) async fn shut(hands: &mut Hands<'_>, bound: Duration) -> Result<(), ActError> {
    let seconds = bound.as_millis().div_ceil(2000).max(1);
    let bounded = format!("SET SESSION lock_wait_timeout={seconds}");
    hands.session.run(&bounded).await?;
    let shut = hands
        .session
        .run_within("SET GLOBAL super_read_only=ON", bound + GRACE)
        .await;
    let restored = hands.session.run("SET SESSION lock_wait_timeout=5").await;
    match shut {
        Ok(()) => {
            lock(&hands.running.facts).read_only = true;
            Ok(restored?)
        }
        // After any server error the primary keeps serving, and the operator may abort.
        Err(error) if error.code().is_some() => {
            // `read_only` stays on if only the second wait timed out.
            if lock(&hands.running.facts).is_open() {
                hands.session.run("SET GLOBAL read_only=OFF").await?;
            }
            Err(match error.code() == Some(LOCK_WAIT_TIMEOUT) {
                true => blocked(&format!(
                    "setting super_read_only timed out after {seconds} s, blocked by {}",
                    blockers(hands).await
                )),
                false => blocked(&error.to_string()),
            })
        }
        Err(error) => Err(error.into()),
    }
}

fn blocked(who: &str) -> ActError {
    ActError::refused(Refusal::Blocked, who)
}

/// Sessions that hold the global or commit locks for which `read_only` waits (MySQL's
/// `fix_read_only`).
const HOLDERS: &str = "SELECT CONCAT('session ', processlist_id, ' of ', processlist_user, \
     ', busy with this for ', MAX(processlist_time), ' s') AS who \
     FROM performance_schema.metadata_locks \
     JOIN performance_schema.threads ON thread_id = owner_thread_id \
     WHERE object_type IN ('GLOBAL', 'COMMIT') AND lock_status = 'GRANTED' \
     AND processlist_id IS NOT NULL AND processlist_id <> CONNECTION_ID() \
     GROUP BY processlist_id, processlist_user ORDER BY MAX(processlist_time) DESC LIMIT 3";
/// The oldest transactions.
const TRANSACTIONS: &str = "SELECT CONCAT('session ', trx_mysql_thread_id, ' since ', trx_started) AS who \
     FROM information_schema.innodb_trx ORDER BY trx_started LIMIT 3";

/// Describes the blocking sessions for an error message.
async fn blockers(hands: &mut Hands<'_>) -> String {
    for statement in [HOLDERS, TRANSACTIONS] {
        match hands.session.rows(statement).await {
            Ok(rows) if rows.is_empty() => {}
            Ok(rows) => {
                let who: Vec<String> = rows.iter().filter_map(|row| text(row, "who")).collect();
                return who.join(", ");
            }
            Err(error) => return error.to_string(),
        }
    }
    "a session that has since released its locks".to_owned()
}

/// Enables client access on a replica.
pub(crate) async fn serve_reads(hands: &mut Hands<'_>) -> Result<Outcome, ActError> {
    let server = hands.observe().await?;
    let Server {
        replication,
        read_only,
        ..
    } = server;
    if !replication.is_some_and(|replication| replication.applier) || !read_only {
        return Err(ActError::wrong_state(
            "the instance is not a read-only replica with a running applier",
        ));
    }
    hands.session.run("SET GLOBAL offline_mode=OFF").await?;
    hands.observe().await?;
    Ok(Outcome::Done)
}

/// Enables client access on a primary that cannot accept writes yet (clustering.md, section 9).
pub(crate) async fn open_reads(hands: &mut Hands<'_>) -> Result<Outcome, ActError> {
    let server = hands.observe().await?;
    if server.replication.is_some() || !server.read_only {
        return Err(ActError::wrong_state(
            "the instance is still a replica or is already writable",
        ));
    }
    hands.session.run("SET GLOBAL offline_mode=OFF").await?;
    hands.observe().await?;
    Ok(Outcome::Done)
}

/// Sets `offline_mode` and waits briefly for clients to disconnect.
pub(crate) async fn close_reads(hands: &mut Hands<'_>) -> Result<Outcome, ActError> {
    hands.session.run("SET GLOBAL offline_mode=ON").await?;
    let deadline = Instant::now() + GRACE;
    loop {
        let rows = hands
            .session
            .rows(&format!("SELECT COUNT(*) AS clients {CLIENTS}"))
            .await?;
        let none = rows
            .first()
            .and_then(|row| text(row, "clients"))
            .is_some_and(|count| count == "0");
        // Sessions with CONNECTION_ADMIN stay connected.
        if none || Instant::now() >= deadline {
            hands.observe().await?;
            return Ok(Outcome::Done);
        }
        sleep(Duration::from_millis(10)).await;
    }
}
