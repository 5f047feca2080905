//! Classifies a standby's replication from successive samples.

use std::time::Duration;

use gtid::{GtidSet, Uuid};
use katazuke_core::observed::SourceState::{
    self, CatchingUp, CaughtUp, Connecting, Diverged, Following,
};
use katazuke_core::replication::source_state::{Channel, Sample, SourceTracker};

use crate::source_history::{set, source};

fn sample(executed: &str, committed: &str, is_source_read_only: bool) -> Sample {
    let source = source(committed, "");
    Sample {
        at: Duration::ZERO,
        executed: set(executed),
        own_servers: Vec::new(),
        channel: Some(Channel {
            source: Some(source.uuid),
            is_receiving: true,
            is_applying: true,
            ..Channel::default()
        }),
        is_source_read_only,
        upstream: None,
        source,
        heartbeats: GtidSet::new(),
    }
}

fn classify_each_second(samples: impl IntoIterator<Item = Sample>) -> Vec<SourceState> {
    let mut tracker = SourceTracker::default();
    let classify = |(sample, second)| {
        let at = Duration::from_secs(second);
        tracker.classify(&Sample { at, ..sample }, None)
    };
    samples.into_iter().zip(0..).map(classify).collect()
}

#[test]
fn caught_up_needs_an_unchanged_frozen_source_and_all_its_transactions() {
    let states = classify_each_second([
        sample("b:1-5", "b:1-5", false),
        sample("b:1-5", "b:1-5", true),
        sample("b:1-6", "b:1-6", true),
        sample("b:1-6", "b:1-7", true),
        sample("b:1-6", "b:1-7", true),
        sample("b:1-7,c:1", "b:1-7", true),
        sample("b:1-7,c:1", "b:1-7", false),
    ]);
    let waiting = vec![CatchingUp; 4];
    assert_eq!(
        states,
        [&[Following][..], &waiting, &[CaughtUp, Following]].concat()
    );
}

#[test]
fn a_former_primary_may_log_no_ops_under_the_uuid_that_its_source_knows() {
    let mut demoted = sample("a:1-6,b:1-3", "a:1-5,b:1-3", false);
    demoted.own_servers = set("a:1").uuids().collect();
    assert_eq!(
        classify_each_second(vec![demoted.clone(); 5]),
        vec![Following; 5]
    );
    demoted.executed = set("a:1-6,b:1-4");
    assert_eq!(demoted.own_gtids(), set("a:6"));
}

#[test]
fn only_heartbeats_may_continue_on_a_frozen_source() {
    let samples = ["b:1-6", "b:1-7", "b:1-8"].map(|committed| Sample {
        heartbeats: set("b:6-7"),
        ..sample("b:1-5", committed, true)
    });
    assert_eq!(
        classify_each_second(samples),
        [CatchingUp, CaughtUp, CatchingUp]
    );
}

#[test]
fn caught_up_needs_a_receiver_that_is_connected_to_the_sampled_server() {
    let mut moved = sample("b:1-5", "b:1-5", true);
    moved.source.uuid = Uuid::from_bytes([0xaa; 16]);
    assert_eq!(classify_each_second(vec![moved; 3]), vec![Connecting; 3]);
}

#[test]
fn only_transactions_that_the_source_keeps_lacking_are_a_divergence() {
    for (executed, extra) in [("a:1-6,b:1-2", "a:6"), ("a:1-5,b:1-3", "b:3")] {
        let states = classify_each_second(vec![sample(executed, "a:1-5,b:1-2", true); 4]);
        let diverged = Diverged { gtids: set(extra) };
        assert_eq!(states, [CatchingUp, CatchingUp, CatchingUp, diverged]);
    }
    let mut waiting = sample("b:1-3,c:1", "b:1-2", false);
    waiting.source.committing = set("b:3");
    assert_eq!(classify_each_second(vec![waiting; 5]), vec![Following; 5]);
    let relayed = ["a:1-2", "a:1-3", "a:1-4", "a:1-5", "a:1-6", "a:1-7"];
    let relayed = relayed.windows(2).map(|it| sample(it[1], it[0], false));
    assert_eq!(classify_each_second(relayed), vec![Following; 5]);
}
