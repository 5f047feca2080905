//! Tests the status and events for added and removed rollback archives.

use super::*;

const A: &str = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa";
const PICTURE: &str = "spec: keep-archive=86400s
record: v=10 e=3 primary=1/b k=1 ackers=0/a watermark=a:1-11
shop-0: running=a executed=a:1-11 reads from=b acks role=replica
shop-1: running=b executed=a:1-11 k=1 writes role=primary
";
const NOW: u64 = 10_000_000;

fn archive(number: u64, at: u64) -> wire::Archive {
    wire::Archive {
        name: format!("{A}-{number}"),
        uuid: A.parse().unwrap(),
        epoch: number,
        gtids: format!("{A}:{number}").parse().unwrap(),
        bytes: 100,
        at_seconds: Some(at),
        kept: GtidSet::default(),
        reason: wire::ArchiveReason::Trim,
    }
}

/// Runs one pass for shop-0 and returns the events and the new archive status.
fn pass(
    former: Option<&Archives>,
    kept: Option<Vec<wire::Archive>>,
    told: &mut BTreeSet<Telling>,
) -> (Vec<(Reason, String)>, Option<Archives>) {
    let observed = katazuke_core::notation::observed(PICTURE).unwrap();
    let instances = [InstanceStatus {
        name: "shop-0".to_owned(),
        role: None,
        situation: "Acker".to_owned(),
        volume: Some("data-shop-0-0".to_owned()),
        errant_gtids: None,
        archives: former.cloned(),
        message: None,
    }];
    let scene = Scene {
        observed: &observed,
        namespace: "db",
        now_seconds: NOW,
        former: &instances,
    };
    let status = status(former, kept.as_deref());
    let kept: BTreeMap<_, _> = kept.map(|kept| (Ordinal(0), kept)).into_iter().collect();
    let events = changes(&scene, &kept, told)
        .into_iter()
        .map(|told| {
            assert_eq!(told.instance, Some(Ordinal(0)));
            (told.happening.reason, told.happening.note)
        })
        .collect();
    (events, status)
}

fn reasons(events: &[(Reason, String)]) -> Vec<Reason> {
    events.iter().map(|(reason, _)| *reason).collect()
}

#[test]
fn a_new_archive_is_told_once_with_its_transactions_and_the_command_that_reads_it() {
    let told = &mut BTreeSet::new();
    let kept = Some(vec![archive(12, NOW - 60)]);
    let (events, status) = pass(None, kept.clone(), told);
    assert_eq!(
        events,
        [(
            Reason::TailKept,
            format!(
                "shop-0 saved rolled-back transactions {A}:12 (binary log truncation) to \
                 archive {A}-12 (100 bytes), retained for 1d. To inspect it, run: kubectl \
                 katazuke rolled-back show shop shop-0 {A}-12 --namespace db"
            )
        )]
    );
    // If the status write fails, the same leader does not repeat the event.
    assert_eq!(pass(None, kept.clone(), told).0, []);
    // Once the status is written, a new leader does not repeat it either.
    let (events, again) = pass(status.as_ref(), kept, &mut BTreeSet::new());
    assert_eq!((events, &again), (Vec::new(), &status));
    let status = status.unwrap();
    assert_eq!((status.count, status.bytes), (1, 100));
    let [listed] = status.newest.as_slice() else {
        panic!("{status:?}")
    };
    assert_eq!(
        (listed.gtids.as_str(), listed.reason.as_str()),
        (&*format!("{A}:12"), "Trim")
    );
    assert_eq!(
        listed.at.as_ref().unwrap().0.as_second(),
        i64::try_from(NOW).unwrap() - 60
    );
}

#[test]
fn what_an_instance_that_does_not_answer_said_last_stays() {
    let kept = Some(vec![archive(12, NOW - 60)]);
    let (_, status) = pass(None, kept, &mut BTreeSet::new());
    let (events, silent) = pass(status.as_ref(), None, &mut BTreeSet::new());
    assert_eq!((events, silent), (Vec::new(), status));
}

#[test]
fn the_list_is_bounded_and_what_moves_up_in_it_is_not_new() {
    let all: Vec<_> = (1..=9)
        .map(|number| archive(number, NOW - 900 + number))
        .collect();
    let told = &mut BTreeSet::new();
    let (events, status) = pass(None, Some(all.clone()), told);
    assert_eq!(reasons(&events), [Reason::TailKept; LISTED_MAX]);
    let listed = status.clone().unwrap();
    assert_eq!(
        (listed.count, listed.bytes, listed.newest.len()),
        (9, 900, 5)
    );
    assert_eq!(listed.newest[0].name, format!("{A}-9"), "newest first");

    let mut fewer = all.clone();
    fewer.remove(8);
    let (events, _) = pass(status.as_ref(), Some(fewer), told);
    assert_eq!(reasons(&events), [Reason::TailDropped]);
    assert!(events[0].1.contains("deleted manually"), "{}", events[0].1);

    let mut more = all;
    more.push(archive(10, NOW));
    let (events, _) = pass(status.as_ref(), Some(more), told);
    assert_eq!(reasons(&events), [Reason::TailKept]);
}

#[test]
fn one_that_was_due_was_told_with_its_order() {
    let told = &mut BTreeSet::new();
    let (_, status) = pass(None, Some(vec![archive(1, NOW - 90_000)]), told);
    let (events, now) = pass(status.as_ref(), Some(Vec::new()), told);
    assert_eq!((events, now), (Vec::new(), None));
    let gtids = format!("{A}:1").parse().unwrap();
    assert_eq!(
        expired("x", &gtids, 86_400),
        format!(
            "Archive x of rolled-back transactions {A}:1 was deleted after 1d \
             (spec.rebuild.keepArchiveFor)."
        )
    );
    assert_eq!(
        (period(90), period(7_200)),
        ("90s".to_owned(), "2h".to_owned())
    );
}

#[test]
fn a_long_set_is_cut_short() {
    let many: Vec<String> = (1..200).map(|n| format!("{A}:{}", n * 2)).collect();
    let text = short(&many.join(",").parse().unwrap());
    assert!(text.ends_with('…') && text.len() < 410, "{text}");
}
