//! Tests the conversion of Kubernetes and agent JSON to core types.

use katazuke_core::observed::{Access, Keeping, KeptBecause, Memory, Mysqld, Volume};
use katazuke_core::record::Generation;

use super::*;
use crate::agents::Fresh;
use serde_json::json;

const A: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

fn cluster(annotation: Option<&str>) -> MySQLCluster {
    let mut cluster: MySQLCluster = serde_json::from_value(json!({
        "apiVersion": "mysql.katazuke.dev/v1alpha1", "kind": "MySQLCluster",
        "metadata": {"name": "shop", "namespace": "db", "uid": "cluster-uid"},
        "spec": {"image": "mysql:9.7", "storage": {"size": "1Gi"}, "replicas": 3},
    }))
    .unwrap();
    if let Some(text) = annotation {
        cluster
            .annotations_mut()
            .insert(manifests::labels::SWITCHOVER.into(), text.into());
    }
    cluster
}

const UIDS: &[&str] = &["cluster-uid", "former-uid"];

fn state(mysqld: &serde_json::Value) -> wire::AgentState {
    serde_json::from_value(json!({
        "instance": "shop-0", "agent_version": "0.1.0", "cluster_uid": "cluster-uid",
        "incarnation": "boot-1", "seen": {"version": 4, "epoch": 1}, "not_strict": [1],
        "volume": {"kind": "Data", "on_disk": {
            "uuid": A, "binlog": format!("{A}:1-5"), "relay": "",
            "tail": [
                {"file": "binlog.000001", "gtids": format!("{A}:1-5"), "in_use": false, "stopped": false, "unparsable": true},
            ],
        }},
        "mysqld": mysqld,
    }))
    .unwrap()
}

fn running(read_only: bool, offline: bool) -> serde_json::Value {
    json!({"kind": "Running", "server": {
        "as_of": {"version": 3, "epoch": 1}, "uuid": A, "version": "9.7.4-debug",
        "executed": format!("{A}:1-5"), "read_only": read_only, "offline": offline,
        "binlog_end": {"file": 1, "offset": 777}, "last_binlog_gtids": format!("{A}:1-6"),
        "semi_sync": {"enabled": true, "k": 1, "waiting": 3, "no_tx": 0},
        "drift": [{"name": "sync_binlog", "want": "1", "have": "0"}],
    }})
}

fn fresh(state: wire::AgentState) -> Fresh {
    Fresh {
        state,
        settled_milliseconds: 10,
        unanswered_milliseconds: 20,
        source_silent_milliseconds: Some(30),
    }
}

fn picture(
    cluster: &MySQLCluster,
    said: &BTreeMap<Ordinal, Said>,
    pods: Option<Vec<KubePod>>,
) -> Observed {
    with_claims(cluster, said, pods, (Record::default(), Vec::new()))
}

fn with_claims(
    cluster: &MySQLCluster,
    said: &BTreeMap<Ordinal, Said>,
    pods: Option<Vec<KubePod>>,
    (record, claims): (Record, Vec<PersistentVolumeClaim>),
) -> Observed {
    let by_name = |pod: KubePod| (pod.name_any(), Arc::new(pod));
    let named = |claim: PersistentVolumeClaim| (claim.name_any(), Arc::new(claim));
    observe(&Sources {
        cluster,
        record,
        said,
        milliseconds_without_link: 0,
        pods: pods.map(|pods| pods.into_iter().map(by_name).collect()),
        claims: Some(claims.into_iter().map(named).collect()),
        slices: BTreeMap::new(),
        node: &|_| None,
        spec_hash: &|_| Some("h1".into()),
        quotes: &BTreeMap::new(),
        labelled: &Labelled::default(),
        waits: katazuke_core::observed::Waits::default(),
        refusals: &BTreeMap::new(),
        now_seconds: 1000,
    })
}

#[test]
fn a_running_primary_is_read_with_waiters_drift_and_a_tail_that_proves_nothing() {
    let seen = agent("shop", UIDS, &fresh(state(&running(false, false))), 0);
    let Mysqld::Running(server) = &seen.mysqld else {
        panic!("{seen:?}")
    };
    assert_eq!(server.access, Access::Writes);
    assert_eq!(server.version, (9, 7, 4));
    assert_eq!(server.as_of_version, 3);
    assert_eq!(server.semi_sync, Some(1));
    assert!(server.waiters);
    let told: Vec<String> = server.drift.iter().map(ToString::to_string).collect();
    assert_eq!(told, ["sync_binlog is 0, not 1"]);
    assert!(server.drift.iter().all(|drift| drift.dynamic));
    let Volume::Data(disk) = &seen.volume else {
        panic!("{seen:?}")
    };
    assert!(disk.tail.iter().all(|tail| tail.stopped));
    assert_eq!((seen.seen_version, seen.not_strict.len()), (4, 1));
    assert_eq!(seen.source_silent_milliseconds, Some(30));
}

#[test]
fn access_is_what_both_switches_say() {
    for (read_only, offline, access) in [
        (true, true, Access::Closed),
        (true, false, Access::Reads),
        (false, true, Access::Opening),
        (false, false, Access::Writes),
    ] {
        let seen = agent("shop", UIDS, &fresh(state(&running(read_only, offline))), 0);
        assert_eq!(seen.server().map(|server| server.access), Some(access));
    }
}

#[test]
fn what_was_not_seen_is_unknown_and_only_a_synced_cache_tells_absence() {
    let blind = picture(&cluster(None), &BTreeMap::new(), None);
    assert!(
        blind
            .instances
            .values()
            .all(|i| matches!(i.pod, Seen::Unknown(_)))
    );
    let empty = picture(&cluster(None), &BTreeMap::new(), Some(Vec::new()));
    assert_eq!(empty.instances.len(), 3);
    assert!(
        empty
            .instances
            .values()
            .all(|i| i.pod.is_absent() && matches!(i.agent, Seen::Unknown(_)))
    );
}

#[test]
fn pods_of_removed_ordinals_are_seen_and_pods_of_another_owner_are_not_taken_for_ours() {
    let pod = |name: &str, owner: &str, hash: &str| -> KubePod {
        serde_json::from_value(json!({"metadata": {
            "name": name, "uid": "p", "labels": {"mysql.katazuke.dev/role": "replica", "mysql.katazuke.dev/reads": "true"},
            "annotations": {"mysql.katazuke.dev/spec-hash": hash},
            "ownerReferences": [{"apiVersion": "v", "kind": "MySQLCluster", "name": "shop", "uid": owner, "controller": true}],
        }, "status": {"phase": "Failed"}}))
        .unwrap()
    };
    let pods = vec![
        pod("shop-4", "cluster-uid", "h1"),
        pod("shop-1", "former-uid", "h1"),
        pod("shop-2", "cluster-uid", "h0"),
    ];
    let seen = picture(&cluster(None), &BTreeMap::new(), Some(pods));
    let of = |n| &seen.instances.get(&Ordinal(n)).unwrap().pod;
    assert_eq!(
        of(4).present().map(|p| (p.ended, p.outdated, p.role)),
        Some((true, false, Some(Role::Replica)))
    );
    assert_eq!(of(2).present().map(|p| p.outdated), Some(true));
    assert!(
        matches!(of(1), Seen::Unknown(silence) if silence.why == "Pod shop-1 belongs to MySQLCluster shop")
    );
}

#[test]
fn a_switchover_is_asked_for_by_an_annotation_or_misspelt_in_it() {
    let asked = |text| request(&cluster(text));
    let read = Request {
        id: "r1".into(),
        to: Some(Ordinal(1)),
    };
    assert_eq!(asked(None), (None, None));
    assert_eq!(asked(Some("r1 to=shop-1")), (Some(read), None));
    assert_eq!(asked(Some("to=1")), (None, Some("to=1".to_owned())));
}

#[test]
fn a_consent_is_read_from_the_annotation_of_its_kind() {
    let mut cluster = cluster(None);
    assert_eq!(consents(&cluster), []);
    let annotations = cluster.annotations_mut();
    let value = format!("epoch=2 instance=shop-1 gtids={A}:1-5");
    annotations.insert("mysql.katazuke.dev/accept-loss".into(), value.clone());
    annotations.insert(
        "mysql.katazuke.dev/rebuild".into(),
        "instance=shop-9".into(),
    );
    let read = consents(&cluster);
    let found: Vec<_> = read
        .iter()
        .map(|consent| (consent.kind, consent.text.as_str(), &consent.subject))
        .collect();
    assert_eq!(
        found,
        [
            (
                consent::Kind::AcceptLoss,
                value.as_str(),
                &Ok(consent::Subject::Primary {
                    epoch: 2,
                    instance: Ordinal(1),
                    gtids: format!("{A}:1-5").parse().unwrap(),
                }),
            ),
            (
                consent::Kind::Rebuild,
                "instance=shop-9",
                &Err("the field volume= is missing".to_owned()),
            ),
        ]
    );
}

#[test]
fn an_archive_has_an_age_unless_its_time_is_not_known_or_is_still_to_come() {
    let said = |at: Option<u64>| {
        let mut state = state(&running(true, false));
        let archive = wire::Archive {
            name: "one".to_owned(),
            uuid: A.parse().unwrap(),
            epoch: 1,
            gtids: gtid::GtidSet::default(),
            bytes: 1,
            at_seconds: at,
            kept: gtid::GtidSet::default(),
            reason: wire::ArchiveReason::Unknown,
        };
        state.archives.push(archive);
        agent("shop", UIDS, &fresh(state), 1000).archives[0].age_seconds
    };
    assert_eq!(
        [said(Some(400)), said(None), said(Some(1001))],
        [Some(600), None, None]
    );
}

/// Observes the old PVC of the rebuilt instance 1 at Unix time 1000.
fn left(name: &str, since: &str, why: &str) -> Option<Keeping> {
    let claim = serde_json::from_value(json!({"metadata": {
        "name": name,
        "labels": {
            "mysql.katazuke.dev/cluster-uid": "cluster-uid",
            "mysql.katazuke.dev/ordinal": "1",
            "mysql.katazuke.dev/generation": "0",
        },
        "annotations": {
            "mysql.katazuke.dev/kept-since": since,
            "mysql.katazuke.dev/kept-because": why,
        },
    }}));
    let mut record = Record::default();
    record.generations.push(Generation {
        ordinal: Ordinal(1),
        generation: 1,
    });
    let claims = (record, vec![claim.unwrap()]);
    let seen = with_claims(&cluster(None), &BTreeMap::new(), Some(Vec::new()), claims);
    let left = seen.left.present().unwrap().first()?;
    left.kept.clone()
}

#[test]
fn a_mark_is_counted_from_its_time_and_its_reason_is_ours_or_somebodys() {
    let ours = "it was replaced by generation 1";
    let replaced = KeptBecause::Replaced(1);
    assert_eq!(replaced.to_string(), ours);
    let theirs = "it was replaced by generation 1, and I want it";
    let other = KeptBecause::Other(theirs.to_owned());
    for (since, why, age, read) in [
        ("1970-01-01T00:15:00Z", ours, Some(100), &replaced),
        ("1970-01-01T00:16:41Z", ours, None, &replaced),
        ("yesterday", ours, None, &replaced),
        ("1970-01-01T00:15:00Z", theirs, Some(100), &other),
    ] {
        let kept = left("data-shop-1-0", since, why).unwrap();
        assert_eq!((kept.age_seconds, &kept.why), (age, read), "{since} {why}");
    }
}

#[test]
fn a_copy_of_a_claim_under_another_name_is_nobodys_volume() {
    let since = "1970-01-01T00:15:00Z";
    assert!(left("data-shop-1-0", since, "").is_some());
    assert_eq!(left("copy-of-data-shop-1-0", since, ""), None);
}

/// Old agents can run under a newer operator for months.
#[test]
fn a_volume_of_which_an_older_agent_says_nothing_is_not_taken_for_quick() {
    let said = |flush| {
        let state = wire::AgentState {
            flush,
            ..state(&running(true, false))
        };
        agent("shop", UIDS, &fresh(state), 0).flush
    };
    assert_eq!(said(None), None);
    let slow = wire::Flush {
        milliseconds: 214,
        since_seconds: 1_767_225_600,
    };
    let wanted = katazuke_core::flush::Flush {
        milliseconds: 214,
        since: "2026-01-01T00:00:00Z".to_owned(),
    };
    assert_eq!(said(Some(slow)), Some(wanted));
}

#[test]
fn what_an_agent_remembers_of_the_record_is_read_whole_and_only_of_this_resource() {
    let told = |cluster_uid: &str, primary: &str| {
        let mut state = state(&json!({"kind": "Starting"}));
        state.told = Some(Box::new(
            serde_json::from_value(json!({
                "cluster_uid": cluster_uid, "acknowledge": "Fsynced",
                "topology": {
                    "instances": 2, "k": 1, "watermark": format!("{A}:1-3"), "ackers": [],
                    "primary": {"instance": primary, "uuid": A, "incarnation": "boot-1", "host": "h", "port": 1},
                },
            }))
            .unwrap(),
        ));
        agent("shop", UIDS, &fresh(state), 0).memory
    };
    let own = Memory::Record {
        told: Box::new(katazuke_core::alone::Told {
            version: 4,
            epoch: 1,
            instances: 2,
            primary: Some(katazuke_core::Member {
                ordinal: Ordinal(0),
                uuid: A.parse().unwrap(),
                incarnation: "boot-1".to_owned(),
            }),
            k: 1,
            ackers: Vec::new(),
            watermark: format!("{A}:1-3").parse().unwrap(),
            transition: None,
        }),
        enforce: katazuke_core::record::Acknowledge::Fsynced,
    };
    assert_eq!(told("cluster-uid", "shop-0"), own);
    assert_eq!(told("former-uid", "shop-0"), own, "spec.adopt names it");
    assert_eq!(told("another-uid", "shop-0"), Memory::OfAnotherResource);
    // One invalid instance name invalidates the whole topology.
    assert_eq!(told("cluster-uid", "shop"), Memory::Nothing);
    let older = fresh(state(&json!({"kind": "Starting"})));
    assert_eq!(agent("shop", UIDS, &older, 0).memory, Memory::Nothing);
}

#[test]
fn a_role_is_read_as_it_was_written_and_a_label_that_is_missing_is_seen() {
    let pod = |labels: &[(&str, &str)]| {
        let labels: BTreeMap<&str, &str> = labels.iter().copied().collect();
        serde_json::from_value::<KubePod>(json!({"metadata": {"labels": labels}})).unwrap()
    };
    for role in [
        None,
        Some(Role::Primary),
        Some(Role::Promoted),
        Some(Role::Replica),
    ] {
        assert_eq!(read_role(&pod(write_role(role))), role);
    }
    for strange in [
        &write_role(Some(Role::Replica))[..1],
        &write_role(Some(Role::Replica))[1..],
        &[("mysql.katazuke.dev/role", "king")],
    ] {
        assert_eq!(
            read_role(&pod(strange)),
            Some(Role::Promoted),
            "{strange:?}"
        );
    }
}
