//! Tests the report against a minimal server model that can lose writes.

use proptest::prelude::*;

use super::super::history::AppendPosition;
use super::super::read::AppendLogEntry;
use super::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SimulatedOutcome {
    Ok,
    CommittedWithoutResponse,
    AbortedWithoutResponse,
    Refused,
}

const OUTCOMES: [SimulatedOutcome; 4] = [
    SimulatedOutcome::Ok,
    SimulatedOutcome::CommittedWithoutResponse,
    SimulatedOutcome::AbortedWithoutResponse,
    SimulatedOutcome::Refused,
];

/// A server's contents and its clients' history.
#[derive(Debug, Clone, Default)]
struct ServerModel {
    attempts: Vec<WriteAttempt>,
    ids: BTreeSet<u64>,
    entries: Vec<AppendLogEntry>,
}

impl ServerModel {
    /// Appends to `log`, or inserts into the set table if it is `None`.
    fn write(&mut self, log: Option<u32>, outcome: SimulatedOutcome) -> u64 {
        let id = self.attempts.len() as u64 + 1;
        let link = log.map(|log| {
            let last = self.entries.iter().rfind(|entry| entry.log == log);
            AppendPosition {
                log,
                position: last.map_or(0, |entry| entry.position) + 1,
                previous: last.map_or(0, |entry| entry.id),
            }
        });
        let why = String::new();
        let answer = match outcome {
            SimulatedOutcome::Ok => WriteOutcome::Acknowledged {
                server: "a".to_owned(),
                gtid: None,
            },
            SimulatedOutcome::CommittedWithoutResponse
            | SimulatedOutcome::AbortedWithoutResponse => WriteOutcome::Unknown { why },
            SimulatedOutcome::Refused => WriteOutcome::Failed { why },
        };
        if matches!(
            outcome,
            SimulatedOutcome::Ok | SimulatedOutcome::CommittedWithoutResponse
        ) {
            self.ids.insert(id);
            self.entries.extend(link.map(|link| AppendLogEntry {
                log: link.log,
                position: link.position,
                id,
                previous: link.previous,
            }));
        }
        self.attempts.push(WriteAttempt {
            id,
            client: 1,
            started_micros: 10 * id,
            ended_micros: 10 * id + 5,
            answer,
            link: link.filter(|_| outcome != SimulatedOutcome::Refused),
        });
        id
    }

    fn lose_write(&mut self, id: u64) {
        self.ids.remove(&id);
        self.entries.retain(|entry| entry.id != id);
    }

    fn history(&self) -> WriteHistory {
        WriteHistory::from_attempts(self.attempts.clone())
    }

    fn read_result(&self, address: &str, catch_up_state: CatchUpState) -> ServerReadResult {
        ServerReadResult {
            address: address.to_owned(),
            catch_up_state,
            snapshot: Ok(TableSnapshot {
                server: address.to_owned(),
                executed: String::new(),
                checksum: None,
                ids: self.ids.clone(),
                entries: self.entries.clone(),
            }),
            extra_writes: Ok(BTreeSet::new()),
        }
    }

    fn report(&self) -> VerifyReport {
        build_verify_report(
            &self.history(),
            &[self.read_result("endpoint", CatchUpState::Endpoint)],
        )
    }

    /// Whether an acknowledged append read this write.
    fn was_read_by_append(&self, id: u64) -> bool {
        self.attempts
            .iter()
            .filter(|it| it.is_acknowledged())
            .filter_map(|it| it.link)
            .any(|link| link.previous == id)
    }
}

fn lost_ids(report: &VerifyReport) -> Vec<u64> {
    report.lost_writes.iter().map(|write| write.id).collect()
}

proptest! {
    /// Removing a write is reported exactly if it was acknowledged or read by an acknowledged
    /// append.
    #[test]
    fn reports_only_required_writes_as_lost(
        writes in proptest::collection::vec((0u32..4, 0usize..4), 1..40),
    ) {
        let mut server = ServerModel::default();
        for (log, outcome) in writes {
            server.write((log > 0).then_some(log), OUTCOMES[outcome]);
        }
        let report = server.report();
        let some = server.attempts.iter().any(WriteAttempt::is_acknowledged);
        prop_assert_eq!(report.outcome, if some { VerifyOutcome::Passed } else { VerifyOutcome::Inconclusive });
        prop_assert_eq!(report.ok + report.failed + report.unknown, report.attempted);
        for attempt in &server.attempts {
            let mut lossy = server.clone();
            lossy.lose_write(attempt.id);
            let is_required = attempt.is_acknowledged() || server.was_read_by_append(attempt.id);
            let missed = if is_required { vec![attempt.id] } else { vec![] };
            prop_assert_eq!(lost_ids(&lossy.report()), missed);
        }
    }
}

#[test]
fn append_after_lost_entry_is_a_fork() {
    let mut server = ServerModel::default();
    server.write(Some(1), SimulatedOutcome::Ok);
    let lost_id = server.write(Some(1), SimulatedOutcome::Ok);
    server.lose_write(lost_id);
    let other = server.write(Some(1), SimulatedOutcome::Ok);
    let report = server.report();
    let fork = LogFork {
        log: 1,
        position: 2,
        writes: vec![lost_id, other],
    };
    assert_eq!(
        (report.outcome, report.forks),
        (VerifyOutcome::Failed, vec![fork])
    );
}

#[test]
fn reports_unexpected_rows() {
    let mut server = ServerModel::default();
    server.write(None, SimulatedOutcome::Ok);
    let refused = server.write(None, SimulatedOutcome::Refused);
    server.ids.extend([refused, 99]);
    let report = server.report();
    assert_eq!(report.never_attempted_writes, [refused, 99]);
    assert_eq!(report.outcome, VerifyOutcome::Failed);
}

#[test]
fn missing_write_is_lost_only_after_catch_up() {
    let mut server = ServerModel::default();
    let id = server.write(None, SimulatedOutcome::Ok);
    let endpoint = server.read_result("endpoint", CatchUpState::Endpoint);
    server.lose_write(id);
    let report_for = |catch_up_state| {
        let read_results = [
            endpoint.clone(),
            server.read_result("replica", catch_up_state),
        ];
        build_verify_report(&server.history(), &read_results)
    };
    assert_eq!(
        report_for(CatchUpState::Behind("late".to_owned())).outcome,
        VerifyOutcome::Inconclusive
    );
    let report = report_for(CatchUpState::CaughtUp);
    assert_eq!(report.outcome, VerifyOutcome::Failed);
    assert_eq!(report.lost_writes[0].missing_on, ["replica"]);
    assert_eq!(report.lost_writes[0].still_on, ["endpoint"]);
}

/// The write was not acknowledged, so it is not lost, but the servers have diverged.
#[test]
fn reports_extra_write_on_instance() {
    let mut server = ServerModel::default();
    server.write(None, SimulatedOutcome::Ok);
    let endpoint = server.read_result("endpoint", CatchUpState::Endpoint);
    let extra_id = server.write(None, SimulatedOutcome::CommittedWithoutResponse);
    let report_for = |extra_writes| {
        let mut replica = server.read_result("replica", CatchUpState::CaughtUp);
        replica.extra_writes = extra_writes;
        build_verify_report(&server.history(), &[endpoint.clone(), replica])
    };
    assert_eq!(
        report_for(Ok(BTreeSet::new())).outcome,
        VerifyOutcome::Passed
    );
    let unverified = report_for(Err("no connection".to_owned()));
    assert_eq!(unverified.outcome, VerifyOutcome::Inconclusive);
    let report = report_for(Ok([extra_id].into()));
    assert_eq!((report.outcome, report.lost), (VerifyOutcome::Failed, 0));
    let text = report.to_string();
    let expected = "replica (replica): no missing writes; extra writes not on the endpoint: 1\n";
    assert!(text.contains(expected), "{text}");
    assert!(
        text.ends_with("FAIL: the instances have diverged; see above\n"),
        "{text}"
    );
}

#[test]
fn unreadable_endpoint_is_inconclusive() {
    let mut server = ServerModel::default();
    server.write(None, SimulatedOutcome::Ok);
    let unreachable = ServerReadResult {
        address: "endpoint".to_owned(),
        catch_up_state: CatchUpState::Endpoint,
        snapshot: Err("no connection".to_owned()),
        extra_writes: Ok(BTreeSet::new()),
    };
    assert_eq!(
        build_verify_report(&server.history(), &[unreachable]).outcome,
        VerifyOutcome::Inconclusive
    );
}

#[test]
fn partial_history_reports_only_lost_writes() {
    let mut server = ServerModel::default();
    let id = server.write(None, SimulatedOutcome::Ok);
    let mut history = server.history();
    history.declared_attempts = None;
    let report_for = |server: &ServerModel| {
        let report = build_verify_report(
            &history,
            &[server.read_result("endpoint", CatchUpState::Endpoint)],
        );
        (report.outcome, report.lost, report.never_attempted)
    };
    // The last write committed but was not recorded.
    server.ids.insert(99);
    assert_eq!(report_for(&server), (VerifyOutcome::Inconclusive, 0, 0));
    server.lose_write(id);
    assert_eq!(report_for(&server), (VerifyOutcome::Failed, 1, 0));
}
