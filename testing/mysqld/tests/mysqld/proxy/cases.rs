//! Takes many sessions through one switchover. The expected responses are those that mysqld gives
//! to the same steps without a proxy and without a switchover.

use std::{collections::BTreeMap, time::Duration};

use super::{
    MOVED,
    client::{CLOSED, Client, Eof},
    closed_total, count, reset_schema,
};
use crate::tier::{Cluster, proxy::Proxy, wait::eventually};

const CAUSES: [&str; 17] = [
    "busy",
    "user_variables",
    "locks",
    "sql_prepared",
    "temporary_table",
    "connection_id",
    "stored_program",
    "statement_context",
    "statement_limit",
    "other_state",
    "diagnostics",
    "stale_kill",
    "unknown_state",
    "restore_failed",
    "primary_lost",
    "no_primary",
    "drain",
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Moves,
    /// The first step after the switchover finds the connection closed, for this cause.
    Closed(&'static str),
    EqualOrClosed,
}

/// The steps of one session, in the notation of [`Client::run`].
pub(super) struct Case {
    user: &'static str,
    before: Vec<String>,
    after: Vec<String>,
    outcome: Outcome,
}

/// The session gets the same responses as without a switchover.
pub(super) fn moves(before: &[&str], after: &[&str]) -> Case {
    let owned = |steps: &[&str]| steps.iter().map(ToString::to_string).collect();
    Case {
        user: "tester",
        before: owned(before),
        after: owned(after),
        outcome: Outcome::Moves,
    }
}

/// The session is closed instead of running `after`.
pub(super) fn closed(cause: &'static str, before: &[&str], after: &str) -> Case {
    Case {
        outcome: Outcome::Closed(cause),
        ..moves(before, &[after])
    }
}

/// The session may be closed, but never gets another response than without a switchover.
pub(super) fn equal_or_closed(before: &[&str], after: &[&str]) -> Case {
    Case {
        outcome: Outcome::EqualOrClosed,
        ..moves(before, after)
    }
}

impl Case {
    pub(super) fn with_user(self, user: &'static str) -> Self {
        Self { user, ..self }
    }

    fn name(&self) -> String {
        let list = |steps: &[String]| {
            let steps: Vec<_> = steps.iter().map(|step| format!("{step:.100}")).collect();
            steps.join(" / ")
        };
        format!("{} => {}", list(&self.before), list(&self.after))
    }
}

/// Switches over from `primary` to the other instance, and returns the mismatches.
pub(super) async fn check(
    cluster: &Cluster,
    proxy: &Proxy,
    primary: usize,
    eof: Eof,
    cases: &[Case],
) -> Vec<String> {
    let direct = begin(cluster.instances[primary].mysql_port, eof, cases).await;
    let mut expected = Vec::new();
    for (case, (mut client, mut responses)) in cases.iter().zip(direct) {
        if let Outcome::Closed(_) = case.outcome {
            responses.push(CLOSED.to_owned());
        } else {
            responses.extend(run_steps(&mut client, &case.after).await);
        }
        // A syntax error or an illegal variable name would be the same through the proxy, and the
        // case would set no state.
        let setup = &responses[..case.before.len()];
        let is_valid = !setup
            .iter()
            .any(|it| it == "error 1064" || it == "error 3061");
        assert!(is_valid, "{}: {responses:?}", case.name());
        expected.push(responses);
    }
    reset_schema(cluster, primary).await;

    let counters = || CAUSES.map(|cause| count(proxy, &closed_total(cause)));
    let (closed_before, moved_before) = (counters(), count(proxy, MOVED));
    let proxied = begin(proxy.port, eof, cases).await;
    cluster.switch_over(primary, 1 - primary).await;
    let mut mismatches = Vec::new();
    let mut open = Vec::new();
    for ((case, expected), (mut client, mut actual)) in cases.iter().zip(expected).zip(proxied) {
        actual.extend(run_steps(&mut client, &case.after).await);
        let is_closed_in_time = case.outcome == Outcome::EqualOrClosed
            && actual.len() > case.before.len()
            && actual
                .split_last()
                .is_some_and(|(last, earlier)| last == CLOSED && expected.starts_with(earlier));
        if actual != expected && !is_closed_in_time {
            let name = case.name();
            mismatches.push(format!(
                "{eof:?}: {name}\n  expected {expected:?}\n  actual   {actual:?}"
            ));
        }
        open.push(client);
    }

    let with_outcome = |outcome| cases.iter().filter(|it| it.outcome == outcome).count();
    if with_outcome(Outcome::EqualOrClosed) == 0 {
        let expected = CAUSES.map(|cause| with_outcome(Outcome::Closed(cause)));
        let differences = || -> BTreeMap<_, _> {
            let after = counters();
            (0..CAUSES.len())
                .map(|index| (index, after[index] - closed_before[index]))
                .filter(|(index, actual)| *actual != expected[*index])
                .collect()
        };
        eventually(Duration::from_secs(5), async || differences().is_empty()).await;
        mismatches.extend(differences().into_iter().map(|(index, actual)| {
            let (cause, expected) = (CAUSES[index], expected[index]);
            format!("{eof:?}: {actual} sessions closed as {cause} instead of {expected}")
        }));
    }
    let (moved, movable) = (
        count(proxy, MOVED) - moved_before,
        with_outcome(Outcome::Moves),
    );
    if moved < movable {
        mismatches.push(format!("{eof:?}: {moved} moves counted of {movable}"));
    }
    mismatches
}

/// Opens a session for each case and runs its steps before the switchover.
async fn begin(port: u16, eof: Eof, cases: &[Case]) -> Vec<(Client, Vec<String>)> {
    let mut sessions = Vec::new();
    for case in cases {
        let mut client = Client::log_in(port, case.user, eof).await.unwrap();
        let responses = run_steps(&mut client, &case.before).await;
        sessions.push((client, responses));
    }
    sessions
}

/// Returns the responses up to and including the first that finds the connection closed.
pub(super) async fn run_steps(client: &mut Client, steps: &[String]) -> Vec<String> {
    let mut responses = Vec::new();
    for step in steps {
        responses.push(client.run(step).await);
        if responses.last().is_some_and(|last| last == CLOSED) {
            break;
        }
    }
    responses
}
