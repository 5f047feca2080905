//! A one-time event with `ON COMPLETION PRESERVE` does not run again on another primary.

use mysql_async::Conn;
use wire::{AgentState, Command, source::SeedMethod};

use super::{admin, switch_over, wait_for_replica};
use crate::tier::source::{Release, Source};
use crate::tier::wait::{wait_for_rows, wait_for_warning, wait_until};
use crate::tier::{Cluster, sql::Sql};

const SETUP: &str = "SET GLOBAL event_scheduler=OFF; CREATE DATABASE d; \
     CREATE TABLE d.runs (id SERIAL); CREATE USER owner; GRANT ALL ON d.* TO owner";
const RUNS: &str = "SELECT COUNT(*) FROM d.runs";

fn due_event(name: &str) -> String {
    format!(
        "CREATE DEFINER=owner EVENT d.{name} ON SCHEDULE AT NOW() ON COMPLETION PRESERVE \
         DO INSERT INTO d.runs VALUES ()"
    )
}

/// A scheduler that starts under `super_read_only` discards one due event, so one is too few.
fn twenty_due_events() -> String {
    let events: Vec<_> = (0..20).map(|it| due_event(&format!("e{it}"))).collect();
    events.join(";")
}

async fn assert_none_can_run(session: &mut Conn) {
    let query = "SELECT DISTINCT CONCAT_WS(' ', @@event_scheduler, status, definer, last_executed) \
         FROM information_schema.events";
    let states: Vec<String> = session.rows(query).await;
    assert_eq!(states, ["ON REPLICA_SIDE_DISABLED owner@%"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cloned_replica_repeats_no_event_after_a_switchover() {
    let cluster = Cluster::start_bootstrapped(2).await;
    cluster.enable_writes(0, 0).await;
    let mut old = admin(&cluster, 0).await;
    old.run(SETUP).await;
    old.run(twenty_due_events()).await;
    cluster.start_clone(1, 0).await;
    cluster.join(1, 0).await;
    old.run("SET GLOBAL event_scheduler=ON").await;
    wait_for_rows(&mut old, RUNS, &["20"]).await;
    // To the successor, this event looks like one that ran after the last survey.
    old.run("SET GLOBAL event_scheduler=OFF").await;
    old.run(due_event("unsure")).await;
    let pending = "SELECT event_name FROM mysql.katazuke_events WHERE enabled";
    wait_for_rows(&mut old, pending, &["unsure"]).await;

    switch_over(&cluster, 0, 1).await;
    let warning = wait_for_warning(&cluster, 1, "ScheduledEventsNotEnabled").await;
    assert!(warning.contains(": d.unsure. "), "{warning}");
    let mut new = admin(&cluster, 1).await;
    assert_none_can_run(&mut new).await;
    new.run("ALTER DEFINER=owner EVENT d.unsure ENABLE").await;
    wait_for_rows(&mut new, RUNS, &["21"]).await;
    wait_for_replica(&cluster, 0, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_promoted_standby_repeats_no_event_of_its_source() {
    let source = Source::start(Release::Default, &["--plugin-load-add=mysql_clone.so"]).await;
    source.run(SETUP).await;
    source.run(&twenty_due_events()).await;
    let standby = Cluster::start_standby(&source, SeedMethod::Clone).await;
    source.run("SET GLOBAL event_scheduler=ON").await;
    wait_until("the events", async || source.select(RUNS).await == "20").await;
    standby.wait_until_applied_from(&source).await;

    standby.set_standby(false);
    standby.enable_writes(0, 0).await;
    assert_none_can_run(&mut admin(&standby, 0).await).await;
    let warning = wait_for_warning(&standby, 0, "ScheduledEventsNotEnabled").await;
    assert!(warning.contains(": d.e0, "), "{warning}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_that_cannot_be_disabled_stops_the_scheduler_but_not_writes() {
    let cluster = Cluster::start_writable(1).await;
    let script = format!("{SETUP}; {}; ALTER DATABASE d READ ONLY=1", due_event("e"));
    admin(&cluster, 0).await.run(&script).await;
    cluster.stop(0).await;
    cluster.boot(0).await;
    let until = cluster.server(0).await.executed;
    cluster.execute(0, Command::Promote { until, k: 0 }).await;
    cluster.enable_writes(0, 0).await;

    let reason = "EventSchedulerStopped";
    let warning = wait_for_warning(&cluster, 0, reason).await;
    assert!(warning.contains(": d.e. "), "{warning}");
    let mut session = admin(&cluster, 0).await;
    let state = "SELECT CONCAT(@@event_scheduler, ' ', @@read_only)";
    wait_for_rows(&mut session, state, &["OFF 0"]).await;
    let repair = "ALTER DATABASE d READ ONLY=0; DROP EVENT d.e; SET GLOBAL event_scheduler=ON";
    session.run(repair).await;
    let is_clear = |state: &AgentState| state.warnings.iter().all(|it| it.reason != reason);
    cluster.wait_for_state(0, "no warning", is_clear).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_that_is_due_at_a_restart_waits_for_writes() {
    let cluster = Cluster::start_writable(1).await;
    let events = twenty_due_events().replace(" PRESERVE", " NOT PRESERVE");
    admin(&cluster, 0)
        .await
        .run(format!("{SETUP}; {events}"))
        .await;
    cluster.stop(0).await;
    cluster.boot(0).await;
    let until = cluster.server(0).await.executed;
    cluster.execute(0, Command::Promote { until, k: 0 }).await;
    cluster.enable_writes(0, 0).await;
    wait_for_rows(&mut admin(&cluster, 0).await, RUNS, &["20"]).await;
}
