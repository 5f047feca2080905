//! Autonomous decisions in a three-instance cluster whose primary is instance 0.

use super::*;

fn uuid(of: u32) -> Uuid {
    Uuid::from_bytes([0xa0 + u8::try_from(of).unwrap(); 16])
}

fn set(last: u64) -> GtidSet {
    format!("{}:1-{last}", uuid(0)).parse().unwrap()
}

fn member(of: u32) -> Member {
    Member {
        ordinal: Ordinal(of),
        uuid: uuid(of),
        incarnation: format!("life-{of}"),
    }
}

fn told() -> Told {
    Told {
        version: 7,
        epoch: 2,
        instances: 3,
        primary: Some(member(0)),
        k: 1,
        ackers: vec![member(1), member(2)],
        watermark: set(3),
        transition: None,
    }
}

/// A killed primary whose last transaction was not acknowledged.
fn gated() -> Myself {
    Myself {
        ordinal: Ordinal(0),
        told: Some(told()),
        fenced_version: None,
        held: None,
        mysqld: Mine::Gated(Files {
            uuid: Some(uuid(0)),
            binlog: set(9),
        }),
    }
}

/// The same primary after crash recovery committed that transaction.
fn running() -> Myself {
    Myself {
        mysqld: Mine::Running(Mysqld {
            uuid: uuid(0),
            written: set(9),
            follows: None,
            access: Access::Closed,
            semi_sync: Some(1),
        }),
        ..gated()
    }
}

fn with(me: Myself, change: impl FnOnce(&mut Told)) -> Myself {
    let mut told = me.told.clone().unwrap();
    change(&mut told);
    Myself {
        told: Some(told),
        ..me
    }
}

fn runs(change: impl FnOnce(&mut Mysqld)) -> Myself {
    let mut me = running();
    if let Mine::Running(mysqld) = &mut me.mysqld {
        change(mysqld);
    }
    me
}

/// A peer whose receiver is trying to reconnect.
fn knocking(of: u32) -> (Ordinal, Peer) {
    let peer = Peer {
        incarnation: format!("life-{of}"),
        seen_version: 6,
        uuid: Some(uuid(of)),
        received: Some(set(8)),
        follows: Some(Follows {
            source: uuid(0),
            receiver: Receiver::Connecting,
            semi_sync_enabled: true,
            semi_sync_active: false,
        }),
    };
    (Ordinal(of), peer)
}

/// A peer that has reconnected and received everything.
fn holding(of: u32) -> (Ordinal, Peer) {
    changed(knocking(of), |peer| {
        peer.received = Some(set(9));
        peer.follows = peer.follows.map(|follows| Follows {
            receiver: Receiver::Yes,
            semi_sync_active: true,
            ..follows
        });
    })
}

fn changed(peer: (Ordinal, Peer), change: impl FnOnce(&mut Peer)) -> (Ordinal, Peer) {
    let (ordinal, mut peer) = peer;
    change(&mut peer);
    (ordinal, peer)
}

/// A peer that a failover has fenced (fo-1).
fn fenced(of: u32) -> (Ordinal, Peer) {
    changed(knocking(of), |peer| {
        peer.seen_version = 8;
        stop(peer);
    })
}

fn stop(peer: &mut Peer) {
    peer.follows = peer.follows.map(|follows| Follows {
        receiver: Receiver::No,
        semi_sync_enabled: false,
        ..follows
    });
}

type Change = fn(&mut Peer);

fn step(me: &Myself, peers: impl IntoIterator<Item = (Ordinal, Peer)>) -> Step {
    decide(me, &peers.into_iter().collect())
}

fn stays(me: &Myself, peers: impl IntoIterator<Item = (Ordinal, Peer)>, because: &str) {
    match step(me, peers) {
        Step::Stay(why) => assert!(
            why.contains(because),
            "{why:?} does not contain {because:?}"
        ),
        other @ (Step::Nothing | Step::Boot | Step::SemiSync { .. } | Step::Open { .. }) => {
            panic!("{other:?}, expected to be blocked because {because}")
        }
    }
}

#[test]
fn a_primary_resumes_when_k_ackers_still_follow_it() {
    assert_eq!(whom_to_ask(&gated()), [Ordinal(1), Ordinal(2)]);
    assert_eq!(step(&gated(), [knocking(2)]), Step::Boot);
    assert_eq!(step(&gated(), [knocking(1), knocking(2)]), Step::Boot);
    stays(
        &gated(),
        [],
        "1 of 2 semi-sync replicas must replicate from this instance (now 0): instance 1 is unreachable; instance 2 is unreachable",
    );
    let two = with(gated(), |told| told.k = 2);
    stays(
        &two,
        [knocking(1)],
        "2 of 2 semi-sync replicas must replicate from this instance (now 1)",
    );
    assert_eq!(step(&two, [knocking(1), knocking(2)]), Step::Boot);
}

#[test]
fn only_what_would_acknowledge_again_by_itself_counts() {
    let one = |change: Change| [changed(knocking(1), change)];
    let cases: [(Change, &str); 6] = [
        (|peer| peer.incarnation = "life-1b".into(), "has restarted"),
        (
            |peer| peer.uuid = Some(uuid(5)),
            "has a different server UUID",
        ),
        (|peer| peer.follows = None, "has no replication source"),
        (stop, "has stopped its receiver thread"),
        (
            |peer| {
                peer.follows = peer.follows.map(|follows| Follows {
                    semi_sync_enabled: false,
                    ..follows
                });
            },
            "has semi-sync disabled",
        ),
        (
            |peer| {
                peer.follows = peer.follows.map(|follows| Follows {
                    source: uuid(2),
                    ..follows
                });
            },
            "replicates from a2a2a2a2",
        ),
    ];
    for (change, because) in cases {
        stays(&gated(), one(change), because);
    }
    let stranger = changed(knocking(1), |_| {});
    stays(&gated(), [(Ordinal(4), stranger.1)], "is unreachable");
}

#[test]
fn a_version_that_it_has_not_seen_holds_it_back_wherever_it_hears_of_it() {
    for me in [gated(), running()] {
        stays(
            &me,
            [holding(1), fenced(2)],
            "instance 2 has seen HA record version 8 and this agent only 7",
        );
    }
    let ahead = changed(holding(1), |peer| peer.seen_version = 8);
    stays(
        &running(),
        [ahead, holding(2)],
        "instance 1 has seen HA record version 8",
    );
    // A peer at the same version does not block the start.
    let same = changed(knocking(1), |peer| peer.seen_version = 7);
    assert_eq!(step(&gated(), [same]), Step::Boot);
}

#[test]
fn what_its_own_agent_has_seen_holds_it_back_before_anybody_is_asked() {
    let cases = [
        (
            with(gated(), |told| told.transition = Some("failover-7".into())),
            "transition failover-7 was in progress",
        ),
        (
            Myself {
                fenced_version: Some(7),
                ..gated()
            },
            "was fenced at HA record version 7",
        ),
        (
            Myself {
                held: Some("a command stopped mysqld".into()),
                ..gated()
            },
            "a command stopped mysqld",
        ),
        (
            Myself {
                told: None,
                ..gated()
            },
            "has not received an HA record",
        ),
        (
            with(gated(), |told| told.primary = Some(member(1))),
            "neither the primary nor a semi-sync replica",
        ),
        (
            with(gated(), |told| {
                told.primary = Some(Member {
                    uuid: uuid(5),
                    ..member(0)
                });
            }),
            "neither the primary nor a semi-sync replica",
        ),
        (
            Myself {
                mysqld: Mine::Unfit("its volume is empty".into()),
                ..gated()
            },
            "its volume is empty",
        ),
        (
            with(gated(), |told| told.k = 0),
            "semi-sync is off and there are 3",
        ),
    ];
    for (me, because) in cases {
        assert_eq!(whom_to_ask(&me), [], "{because}");
        stays(&me, [knocking(1), knocking(2)], because);
    }
    // The failover was aborted after the fence.
    let aborted = Myself {
        fenced_version: Some(6),
        ..gated()
    };
    assert_eq!(step(&aborted, [knocking(1)]), Step::Boot);
}

#[test]
fn a_binlog_that_lacks_what_was_acknowledged_is_not_booted() {
    let short = |last| Myself {
        mysqld: Mine::Gated(Files {
            uuid: Some(uuid(0)),
            binlog: set(last),
        }),
        ..gated()
    };
    stays(&short(2), [knocking(1)], "the binary log is missing");
    stays(&short(7), [knocking(1)], "instance 1 has");
    assert_eq!(step(&short(8), [knocking(1)]), Step::Boot);
}

#[test]
fn it_is_opened_when_k_ackers_are_attached_and_hold_everything() {
    let off = runs(|mysqld| mysqld.semi_sync = None);
    assert_eq!(step(&off, [holding(1)]), Step::SemiSync { k: 1 });
    stays(
        &running(),
        [knocking(1)],
        "1 of 2 semi-sync replicas must have all local transactions (now 0): instance 1 is not connected yet; instance 2 is unreachable",
    );
    let behind = changed(holding(1), |peer| peer.received = Some(set(8)));
    stays(&running(), [behind.clone()], "instance 1 is missing");
    let restarted = changed(holding(1), |peer| peer.incarnation = "life-1b".into());
    stays(&running(), [restarted], "instance 1 has restarted");
    assert_eq!(step(&running(), [behind, holding(2)]), Step::Open { k: 1 });
    let replica = runs(|mysqld| mysqld.follows = Some("shop-1".into()));
    stays(&replica, [holding(1)], "still replicates from");
    let half = runs(|mysqld| mysqld.access = Access::Opening);
    assert_eq!(step(&half, [holding(1)]), Step::Open { k: 1 });
}

#[test]
fn an_open_primary_and_one_that_starts_are_left_alone() {
    let open = runs(|mysqld| mysqld.access = Access::Writes);
    let starting = Myself {
        mysqld: Mine::Starting,
        ..gated()
    };
    for me in [open, starting] {
        assert_eq!(whom_to_ask(&me), []);
        assert_eq!(step(&me, [fenced(1), fenced(2)]), Step::Nothing);
    }
}

#[test]
fn the_only_instance_asks_nobody() {
    let only = |told: &mut Told| {
        told.instances = 1;
        told.k = 0;
        told.ackers.clear();
    };
    let me = with(gated(), only);
    assert_eq!(whom_to_ask(&me), []);
    assert_eq!(step(&me, []), Step::Boot);
    let me = with(runs(|mysqld| mysqld.semi_sync = None), only);
    assert_eq!(step(&me, []), Step::Open { k: 0 });
}

#[test]
fn a_replica_boots_and_waits() {
    let me = Myself {
        ordinal: Ordinal(1),
        mysqld: Mine::Gated(Files {
            uuid: Some(uuid(1)),
            binlog: set(9),
        }),
        ..gated()
    };
    assert_eq!(whom_to_ask(&me), []);
    assert_eq!(step(&me, []), Step::Boot);
    let mut up = running();
    up.ordinal = Ordinal(1);
    if let Mine::Running(mysqld) = &mut up.mysqld {
        mysqld.uuid = uuid(1);
    }
    assert_eq!(step(&up, []), Step::Nothing);
    // A non-member stays stopped, so that recovery cannot commit errant transactions.
    let former = with(me, |told| told.ackers = vec![member(2)]);
    stays(&former, [], "neither the primary nor a semi-sync replica");
}
