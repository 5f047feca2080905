//! Tests the report against a minimal server model that can lose writes.

use proptest::prelude::*;

use super::super::read::Entry;
use super::super::record::Link;
use super::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Ok,
    DoneUnanswered,
    NotDoneUnanswered,
    Refused,
}

const FATES: [Fate; 4] = [
    Fate::Ok,
    Fate::DoneUnanswered,
    Fate::NotDoneUnanswered,
    Fate::Refused,
];

/// A server's contents and its clients' history.
#[derive(Debug, Clone, Default)]
struct Model {
    attempts: Vec<Attempt>,
    ids: BTreeSet<u64>,
    entries: Vec<Entry>,
}

impl Model {
    /// Appends to `log`, or inserts into the set table if it is `None`.
    fn write(&mut self, log: Option<u32>, fate: Fate) -> u64 {
        let id = self.attempts.len() as u64 + 1;
        let link = log.map(|log| {
            let last = self.entries.iter().rfind(|entry| entry.log == log);
            Link {
                log,
                position: last.map_or(0, |entry| entry.position) + 1,
                previous: last.map_or(0, |entry| entry.id),
            }
        });
        let why = String::new();
        let answer = match fate {
            Fate::Ok => Answer::Acknowledged {
                server: "a".to_owned(),
                gtid: None,
            },
            Fate::DoneUnanswered | Fate::NotDoneUnanswered => Answer::Unknown { why },
            Fate::Refused => Answer::Failed { why },
        };
        if matches!(fate, Fate::Ok | Fate::DoneUnanswered) {
            self.ids.insert(id);
            self.entries.extend(link.map(|link| Entry {
                log: link.log,
                position: link.position,
                id,
                previous: link.previous,
            }));
        }
        self.attempts.push(Attempt {
            id,
            client: 1,
            started_micros: 10 * id,
            ended_micros: 10 * id + 5,
            answer,
            link: link.filter(|_| fate != Fate::Refused),
        });
        id
    }

    fn forget(&mut self, id: u64) {
        self.ids.remove(&id);
        self.entries.retain(|entry| entry.id != id);
    }

    fn history(&self) -> History {
        History::of(self.attempts.clone())
    }

    fn copy(&self, address: &str, standing: Standing) -> Copy {
        Copy {
            address: address.to_owned(),
            standing,
            reading: Ok(Reading {
                server: address.to_owned(),
                executed: String::new(),
                checksum: None,
                ids: self.ids.clone(),
                entries: self.entries.clone(),
            }),
            beyond: Ok(BTreeSet::new()),
        }
    }

    fn judged(&self) -> Report {
        judge(
            &self.history(),
            &[self.copy("endpoint", Standing::Endpoint)],
        )
    }

    /// Whether an acknowledged append read this write.
    fn is_read(&self, id: u64) -> bool {
        let links = self.attempts.iter().filter(|it| it.is_acknowledged());
        links
            .filter_map(|it| it.link)
            .any(|link| link.previous == id)
    }
}

fn lost(report: &Report) -> Vec<u64> {
    report.lost_writes.iter().map(|write| write.id).collect()
}

proptest! {
    /// Removing a write is reported exactly if it was acknowledged or read by an acknowledged
    /// append.
    #[test]
    fn exactly_a_promised_write_is_missed(
        writes in proptest::collection::vec((0u32..4, 0usize..4), 1..40),
    ) {
        let mut server = Model::default();
        for (log, fate) in writes {
            server.write((log > 0).then_some(log), FATES[fate]);
        }
        let report = server.judged();
        let some = server.attempts.iter().any(Attempt::is_acknowledged);
        prop_assert_eq!(report.outcome, if some { Outcome::Kept } else { Outcome::Unclear });
        prop_assert_eq!(report.ok + report.failed + report.unknown, report.attempted);
        for attempt in &server.attempts {
            let mut less = server.clone();
            less.forget(attempt.id);
            let is_promised = attempt.is_acknowledged() || server.is_read(attempt.id);
            let missed = if is_promised { vec![attempt.id] } else { vec![] };
            prop_assert_eq!(lost(&less.judged()), missed);
        }
    }
}

#[test]
fn a_log_that_lost_its_end_and_went_on_is_forked_there() {
    let mut server = Model::default();
    server.write(Some(1), Fate::Ok);
    let gone = server.write(Some(1), Fate::Ok);
    server.forget(gone);
    let other = server.write(Some(1), Fate::Ok);
    let report = server.judged();
    let fork = Fork {
        log: 1,
        position: 2,
        writes: vec![gone, other],
    };
    assert_eq!(
        (report.outcome, report.forks),
        (Outcome::Broken, vec![fork])
    );
}

#[test]
fn a_row_that_was_refused_or_that_nobody_wrote_is_told() {
    let mut server = Model::default();
    server.write(None, Fate::Ok);
    let refused = server.write(None, Fate::Refused);
    server.ids.extend([refused, 99]);
    let report = server.judged();
    assert_eq!(report.never_attempted_writes, [refused, 99]);
    assert_eq!(report.outcome, Outcome::Broken);
}

#[test]
fn what_an_instance_lacks_is_lost_only_once_it_has_caught_up() {
    let mut server = Model::default();
    let id = server.write(None, Fate::Ok);
    let endpoint = server.copy("endpoint", Standing::Endpoint);
    server.forget(id);
    let judged = |standing| {
        let copies = [endpoint.clone(), server.copy("replica", standing)];
        judge(&server.history(), &copies)
    };
    assert_eq!(
        judged(Standing::Behind("late".to_owned())).outcome,
        Outcome::Unclear
    );
    let report = judged(Standing::CaughtUp);
    assert_eq!(report.outcome, Outcome::Broken);
    assert_eq!(report.lost_writes[0].missing_on, ["replica"]);
    assert_eq!(report.lost_writes[0].still_on, ["endpoint"]);
}

/// The write was not acknowledged, so it is not lost, but the servers have diverged.
#[test]
fn a_write_that_an_instance_alone_has_is_told() {
    let mut server = Model::default();
    server.write(None, Fate::Ok);
    let endpoint = server.copy("endpoint", Standing::Endpoint);
    let alone = server.write(None, Fate::DoneUnanswered);
    let judged = |beyond| {
        let mut replica = server.copy("replica", Standing::CaughtUp);
        replica.beyond = beyond;
        judge(&server.history(), &[endpoint.clone(), replica])
    };
    assert_eq!(judged(Ok(BTreeSet::new())).outcome, Outcome::Kept);
    let unasked = judged(Err("no connection".to_owned()));
    assert_eq!(unasked.outcome, Outcome::Unclear);
    let report = judged(Ok([alone].into()));
    assert_eq!((report.outcome, report.lost), (Outcome::Broken, 0));
    let text = report.to_string();
    let told = "replica (replica): no missing writes; extra writes not on the endpoint: 1\n";
    assert!(text.contains(told), "{text}");
    assert!(
        text.ends_with("FAIL: the instances have diverged; see above\n"),
        "{text}"
    );
}

#[test]
fn an_endpoint_that_cannot_be_read_proves_nothing() {
    let mut server = Model::default();
    server.write(None, Fate::Ok);
    let silent = Copy {
        address: "endpoint".to_owned(),
        standing: Standing::Endpoint,
        reading: Err("no connection".to_owned()),
        beyond: Ok(BTreeSet::new()),
    };
    assert_eq!(
        judge(&server.history(), &[silent]).outcome,
        Outcome::Unclear
    );
}

#[test]
fn a_writer_that_was_killed_convicts_of_losses_and_of_nothing_else() {
    let mut server = Model::default();
    let id = server.write(None, Fate::Ok);
    let mut history = server.history();
    history.made = None;
    let judged = |server: &Model| {
        let report = judge(&history, &[server.copy("endpoint", Standing::Endpoint)]);
        (report.outcome, report.lost, report.never_attempted)
    };
    // The last write committed but was not recorded.
    server.ids.insert(99);
    assert_eq!(judged(&server), (Outcome::Unclear, 0, 0));
    server.forget(id);
    assert_eq!(judged(&server), (Outcome::Broken, 1, 0));
}
