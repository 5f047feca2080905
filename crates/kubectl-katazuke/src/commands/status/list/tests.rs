//! The fleet list of clusters with typical statuses.

use api::Runbook;
use serde_json::Value;

use super::*;
use crate::shared::fleet::feed::Objects;
use crate::shared::fleet::fixtures::{cluster, now, objects};
use crate::shared::invocation::GlobalOptions;

fn summaries(clusters: &Objects<MySQLCluster>) -> Vec<Summary> {
    let surroundings = Surroundings {
        leases: &Feed::default(),
        namespaces: &Feed::default(),
    };
    super::summaries(clusters, surroundings, now())
}

fn lines(clusters: impl IntoIterator<Item = Value>) -> Vec<Line> {
    lines_as(OutputFormat::Text, clusters)
}

fn lines_as(output: OutputFormat, clusters: impl IntoIterator<Item = Value>) -> Vec<Line> {
    let scope = Scope {
        namespace: None,
        name: None,
        selector: String::new(),
        operator_namespace: String::new(),
    };
    format_lines(&scope, &summaries(&objects(clusters)), None, output, now())
}

#[test]
fn lists_the_worst_first_with_its_cause() {
    let mut waiting = cluster("a-waiting", "Healthy", &[]);
    waiting["status"]["maintenance"] =
        json!({"id": "1", "pending": ["Upgrade"], "startsAt": "2026-12-27T12:00:00Z"});
    let denied = [
        "Archiving",
        "False",
        "StoreAccessDenied",
        "The store\u{1b} rejects its keys. Fix them.",
    ];
    let down = [
        ["Available", "False", "Blocked", "No."],
        ["FailoverPossible", "False", "NotProvable", "No replica."],
    ];
    let mut newer = cluster("newer", "Healthy", &[]);
    newer["status"]["source"] = json!({"phase": "Unheard"});
    let mut unseen = cluster("unseen", "", &[]);
    unseen["status"].take();
    unseen["spec"]["backup"].take();
    let clusters = [
        waiting,
        cluster("bucket", "Healthy", &[denied]),
        cluster("down", "Blocked", &down),
        cluster("off", "Offline", &down),
        newer,
        unseen,
    ];
    assert_eq!(
        join(&lines(clusters), ColorMode::Disabled),
        "\
CLUSTER       LEVEL     READY  FAILOVER    EQUAL    VERIFIED BACKUP  MAINTENANCE    ROLLOUT  CAUSE
db/down       Critical  3/3    impossible  3d ago   10h ago          –              –        It is Blocked. (+1 more)
db/bucket     Warning   3/3    possible    3d ago   10h ago          –              –        The store  rejects its keys.
db/newer      Warning   ?/?    unknown     unknown  unknown          –              –        The plugin cannot read this cluster, so its state is unknown.
db/unseen     Warning   ?/3    unknown     not yet  not configured   –              –        The operator has not reported on this cluster.
db/off        Notice    3/3    impossible  3d ago   10h ago          –              –        It is Offline.
db/a-waiting  OK        3/3    possible    3d ago   10h ago          upgrade in 3d  –        healthy
Critical: 1, Warning: 3, Notice: 1, OK: 1
"
    );
}

#[test]
fn shows_the_progress_of_a_rollout() {
    let states = [
        ("a", "True", "UpToDate"),
        ("b", "False", "RolloutRunning"),
        ("c", "False", "RolloutQueued"),
        ("d", "False", "WaitingForWindow"),
        ("e", "False", "AgentsOutdated"),
        ("f", "False", "RolloutStopped"),
        ("g", "False", "UpgradeHeld"),
    ];
    let clusters = states.map(|(name, status, reason)| {
        let ready = [
            "Ready",
            if name == "g" { "False" } else { "True" },
            "Any",
            "Any.",
        ];
        cluster(
            name,
            "Healthy",
            &[["UpToDate", status, reason, "Why. Act."], ready],
        )
    });
    assert_eq!(
        join(&lines(clusters), ColorMode::Disabled),
        "\
CLUSTER  LEVEL    READY  FAILOVER  EQUAL   VERIFIED BACKUP  MAINTENANCE  ROLLOUT             CAUSE
db/f     Warning  3/3    possible  3d ago  10h ago          –            stopped             Why.
db/c     Notice   3/3    possible  3d ago  10h ago          –            queued              Why.
db/e     Notice   3/3    possible  3d ago  10h ago          –            not requested       Why.
db/a     OK       3/3    possible  3d ago  10h ago          –            done                healthy
db/b     OK       3/3    possible  3d ago  10h ago          –            running             healthy
db/d     OK       3/3    possible  3d ago  10h ago          –            waiting for window  healthy
db/g     OK       3/3    possible  3d ago  10h ago          –            held                serving, but not ready
Warning: 1, Notice: 2, OK: 4. Rollout: 1 done, 1 running, 1 queued, 1 waiting for window, 1 not requested, 1 held, 1 stopped
"
    );
}

#[test]
fn the_wide_list_joins_the_distinct_versions() {
    let instance = |mysql: Option<&str>, agent: &str| {
        json!({"name": "any", "situation": "Acker",
               "mysqlVersion": mysql, "agentVersion": agent})
    };
    let old = instance(Some("8.4.6"), "0.3.0");
    let new = instance(Some("9.7.1"), "0.4.0");
    let clusters = [
        ("a", json!([new, new])),
        ("b", json!([new, old, new])),
        ("c", json!([instance(None, "0.4.0"), new])),
        ("d", json!([])),
    ];
    let clusters = clusters.map(|(name, instances)| {
        let mut object = cluster(name, "Healthy", &[]);
        object["status"]["instances"] = instances;
        object
    });
    assert_eq!(
        join(&lines_as(OutputFormat::Wide, clusters), ColorMode::Disabled),
        "\
CLUSTER  LEVEL  READY  FAILOVER  EQUAL   VERIFIED BACKUP  MAINTENANCE  ROLLOUT  MYSQL          AGENT        CAUSE
db/a     OK     3/3    possible  3d ago  10h ago          –            –        9.7.1          0.4.0        healthy
db/b     OK     3/3    possible  3d ago  10h ago          –            –        8.4.6,9.7.1    0.3.0,0.4.0  healthy
db/c     OK     3/3    possible  3d ago  10h ago          –            –        9.7.1,unknown  0.4.0        healthy
db/d     OK     3/3    possible  3d ago  10h ago          –            –        unknown        unknown      healthy
OK: 4
"
    );
}

#[test]
fn only_abnormal_conditions_are_problems() {
    for (kind, status, reason, expected) in [
        ("FailoverPossible", "False", "SingleInstance", None),
        ("FieldConflict", "False", "None", None),
        ("Verified", "Unknown", "NotVerified", None),
        ("InstancesEqual", "Unknown", "Disabled", None),
        ("LoginsSucceed", "Unknown", "NotChecked", None),
        (
            "LoginsSucceed",
            "False",
            "LoginsFailing",
            Some((Level::Critical, Runbook::LoginsFailing)),
        ),
        (
            "InstancesEqual",
            "Unknown",
            "Overdue",
            Some((Level::Notice, Runbook::InstancesNotCompared)),
        ),
        (
            "InstancesEqual",
            "False",
            "RowsDiffer",
            Some((Level::Warning, Runbook::InstancesDiffer)),
        ),
        (
            "Available",
            "Unknown",
            "Unclear",
            Some((Level::Critical, Runbook::WritesUnavailable)),
        ),
        (
            "FieldConflict",
            "True",
            "Conflict",
            Some((Level::Warning, Runbook::ObjectFoughtOver)),
        ),
        (
            "BackedUp",
            "Unknown",
            "NoBackup",
            Some((Level::Notice, Runbook::BackupFailed)),
        ),
        (
            "Verified",
            "False",
            "ChecksumMismatch",
            Some((Level::Warning, Runbook::BackupVerificationFailed)),
        ),
        (
            "FromNewerOperator",
            "False",
            "Any",
            Some((Level::Warning, Runbook::ClusterUnhealthy)),
        ),
    ] {
        let clusters = objects([cluster(
            "shop",
            "Healthy",
            &[[kind, status, reason, "Text."]],
        )]);
        let problem = summaries(&clusters).remove(0).problems.pop();
        assert_eq!(
            problem.map(|it| (it.level, it.runbook)),
            expected,
            "{kind} {status}"
        );
    }
}

#[test]
fn a_small_terminal_shows_the_worst_and_the_totals() {
    let clusters = ["a", "b", "c", "d"].map(|name| cluster(name, "Healthy", &[]));
    let clusters = clusters.into_iter().chain([cluster("e", "Degraded", &[])]);
    assert_eq!(
        join(&fit(lines(clusters), (31, 5)), ColorMode::Disabled),
        "CLUSTER  LEVEL    READY  FAILOV\ndb/e     Warning  3/3    possib\nle  3d ago  10h ago          – \nWarning: 1, OK: 4 (4 not shown)\n"
    );
}

#[test]
fn only_an_expired_lease_of_a_listed_cluster_is_reported() {
    let creating = ["Progressing", "True", "Creating", "Creating."];
    let mut sharded = cluster("shop", "Bootstrapping", &[creating]);
    sharded["metadata"]["labels"] = json!({manifests::labels::SHARD: "a"});
    let clusters = Feed {
        objects: Some(objects([sharded])),
        failure: None,
    };
    for (name, renewed, is_reported) in [
        ("katazuke-operator-a", "2026-12-24T11:58:00.000000Z", true),
        ("katazuke-operator-a", "2026-12-24T11:59:30.000000Z", false),
        ("katazuke-operator", "2026-12-24T11:58:00.000000Z", false),
    ] {
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"namespace": "ops", "name": name}, "spec": {"renewTime": renewed},
        });
        let lease = (Default::default(), serde_json::from_value(lease).unwrap());
        let leases = Feed {
            objects: Some([lease].into()),
            failure: None,
        };
        let (listed, notice) = read(&clusters, &leases, &Feed::default(), now());
        assert_eq!(listed[0].level == Level::Warning, is_reported);
        assert_eq!(notice.is_some(), is_reported, "{name} {renewed}");
    }
}

#[test]
fn a_pause_or_an_archive_gap_does_not_look_fine() {
    let mut gap = cluster("gap", "Healthy", &[]);
    gap["status"]["backup"]["restorableFrom"].take();
    let down = [["Available", "False", "NoPrimary", "No."]];
    let stalled = [["Archiving", "False", "StoreUnavailable", "No."]];
    let mut degraded = cluster("degraded", "Paused", &[]);
    degraded["status"]["readyInstances"] = json!(2);
    for (mut object, level) in [
        (gap, Level::Warning),
        (degraded, Level::Warning),
        (cluster("paused", "Paused", &[]), Level::Notice),
        (cluster("down", "Paused", &down), Level::Critical),
        (cluster("stalled", "Paused", &stalled), Level::Warning),
    ] {
        let is_paused = object["status"]["situation"] == "Paused";
        object["spec"]["paused"] = json!(is_paused);
        let summary = summaries(&objects([object])).remove(0);
        assert_eq!(summary.level, level, "{}", summary.name);
        assert_eq!(summary.failover_text() == "impossible", is_paused);
    }
}

#[test]
fn a_failover_is_critical_before_the_situation_changes() {
    for (kind, level) in [("Failover", Level::Critical), ("Switchover", Level::Ok)] {
        let mut object = cluster("shop", "Healthy", &[]);
        object["status"]["ha"] = json!({
            "version": 2, "epoch": 1, "k": 1, "acknowledge": "Received",
            "transition": {"id": "t", "kind": kind, "step": "Fencing", "since": 0},
        });
        assert_eq!(summaries(&objects([object]))[0].level, level, "{kind}");
    }
}

fn advice(object: Value) -> Vec<(Level, Runbook)> {
    let problems = summaries(&objects([object])).remove(0).problems;
    problems.iter().map(|it| (it.level, it.runbook)).collect()
}

#[test]
fn a_standby_gets_the_runbook_for_the_state_of_its_source() {
    let serving = ["Available", "True", "Standby", "Yes."];
    let demoted = ["Available", "False", "Demoted", "No."];
    let unrouted = ["Available", "False", "Degraded", "No."];
    let general = (Level::Warning, Runbook::ClusterUnhealthy);
    let lagging = (Level::Warning, Runbook::StandbyLag);
    let lost = (Level::Warning, Runbook::SourceLost);
    let outage = (Level::Critical, Runbook::WritesUnavailable);
    for (phase, lag, available, expected) in [
        ("Following", Some(40), serving, general),
        ("Following", Some(80), serving, lagging),
        ("Unreachable", None, serving, lost),
        ("Stopped", None, serving, lost),
        ("Diverged", None, serving, lost),
        ("Diverged", None, unrouted, outage),
        ("DemotionPending", None, serving, general),
        ("Demoted", None, demoted, outage),
        ("Unreachable", None, demoted, outage),
        ("Diverged", None, demoted, lost),
    ] {
        let mut object = cluster("shop", "Degraded", &[available]);
        object["status"]["source"] = json!({"phase": phase, "lagSeconds": lag});
        assert_eq!(advice(object), [expected], "{phase} {available:?}");
    }
}

#[test]
fn an_ignored_source_is_a_warning_on_a_healthy_cluster() {
    let mut object = cluster("shop", "Healthy", &[]);
    object["status"]["warnings"] = json!([{"reason": "SourceIgnored", "message": "Text."}]);
    assert_eq!(advice(object), [(Level::Warning, Runbook::SourceIgnored)]);
}

#[test]
fn a_warning_has_its_published_level_or_else_that_of_its_reason() {
    for (reason, published, level) in [
        ("SettingsPendingRestart", None, Level::Notice),
        ("SettingsPendingRestart", Some("Critical"), Level::Critical),
        (
            "SettingsPendingRestart",
            Some("OfALaterVersion"),
            Level::Notice,
        ),
        ("OfALaterVersion", Some("Notice"), Level::Notice),
        ("OfALaterVersion", None, Level::Warning),
    ] {
        let mut object = cluster("shop", "Healthy", &[]);
        let warning = json!({"reason": reason, "level": published, "message": "Text."});
        object["status"]["warnings"] = json!([warning]);
        assert_eq!(
            advice(object),
            [(level, Runbook::ClusterUnhealthy)],
            "{warning}"
        );
    }
}

const DOWN: [[&str; 4]; 5] = [
    ["Archiving", "False", "NoWritablePrimary", "No archive."],
    ["BackedUp", "False", "Overdue", "No backup."],
    ["Available", "False", "NoPrimary", "No primary."],
    ["Durable", "False", "TooFewAcknowledgements", "No copy."],
    ["FailoverPossible", "False", "NotProvable", "No replica."],
];

#[test]
fn creation_is_a_notice_until_it_stalls() {
    let creating = Some(["Progressing", "True", "Creating", "Creating."]);
    let stalled = Some(["Progressing", "False", "Stalled", "Stalled."]);
    for (situation, progress, level) in [
        ("Bootstrapping", creating, Level::Notice),
        ("Resuming", creating, Level::Notice),
        ("Opening", creating, Level::Notice),
        ("Bootstrapping", stalled, Level::Warning),
        ("Opening", stalled, Level::Critical),
        ("Resuming", None, Level::Critical),
        ("ShardInactive", creating, Level::Critical),
    ] {
        let conditions: Vec<_> = DOWN.into_iter().chain(progress).collect();
        let clusters = objects([cluster("shop", situation, &conditions)]);
        assert_eq!(
            summaries(&clusters)[0].level,
            level,
            "{situation} {progress:?}"
        );
    }
}

#[test]
fn a_creation_whose_restore_fails_leads_to_that_runbook() {
    let failed = ["Restored", "False", "StoreUnavailable", "No bucket."];
    let clusters = objects([cluster("shop", "Bootstrapping", &[failed])]);
    assert_eq!(
        summaries(&clusters)[0].problems[0].runbook,
        Runbook::RestoreFailed
    );
}

#[test]
fn a_cluster_without_backups_is_a_notice() {
    let mut object = cluster("shop", "Healthy", &[]);
    object["spec"]["backup"].take();
    let summary = &summaries(&objects([object]))[0];
    assert_eq!((summary.level, summary.ready), (Level::Notice, true));
    assert!(summary.cause().starts_with("The cluster has no backups"));
}

#[test]
fn the_list_shows_what_holds_up_a_creation() {
    for (why, expected) in [
        ("It waits. Cause: No image. Correct it.", "No image."),
        ("It starts. The last attempt failed: MY-1.", "MY-1."),
        ("It starts. Then it waits.", "It starts."),
    ] {
        let mut object = cluster("shop", "Bootstrapping", &[]);
        object["status"]["why"] = json!(why);
        assert_eq!(summaries(&objects([object]))[0].cause(), expected);
    }
}

#[test]
fn the_operator_has_a_minute_for_the_first_status() {
    for (created, level) in [("11:59:30", Level::Notice), ("11:59:00", Level::Warning)] {
        let mut object = cluster("shop", "", &[]);
        object["metadata"]["creationTimestamp"] = json!(format!("2026-12-24T{created}Z"));
        object["status"] = json!({"observedGeneration": 0, "situation": "Unseen"});
        assert_eq!(summaries(&objects([object]))[0].level, level);
    }
}

#[test]
fn deletion_is_a_notice_until_it_stalls() {
    for (deleted, since, is_protected, level) in [
        ("shop", "11:51", false, Level::Notice),
        ("shop", "11:50", false, Level::Warning),
        ("db", "11:51", false, Level::Notice),
        ("db", "11:50", false, Level::Warning),
        ("db", "11:59", true, Level::Critical),
        ("another-namespace", "11:59", false, Level::Critical),
    ] {
        let since = json!(format!("2026-12-24T{since}:00Z"));
        let mut object = cluster("shop", "Blocked", &DOWN);
        object["spec"]["deletion"] = json!({"protection": is_protected});
        let mut namespaces = Feed::default();
        if deleted == "shop" {
            object["metadata"]["deletionTimestamp"] = since;
        } else {
            let namespace = json!({"metadata": {"name": deleted, "deletionTimestamp": since}});
            let entry = (
                Default::default(),
                serde_json::from_value(namespace).unwrap(),
            );
            namespaces.objects = Some([entry].into());
        }
        let surroundings = Surroundings {
            leases: &Feed::default(),
            namespaces: &namespaces,
        };
        let summary = super::summaries(&objects([object]), surroundings, now()).remove(0);
        assert_eq!(summary.level, level, "{deleted}");
    }
}

#[test]
fn json_output_matches_baseline() {
    let equal = ["InstancesEqual", "True", "Equal", "Fine."];
    let mut waiting = cluster("waiting", "Healthy", &[equal]);
    waiting["status"]["primary"] = json!("waiting-0");
    waiting["status"]["instances"] = json!([{"name": "waiting-0", "situation": "Primary",
        "mysqlVersion": "9.7.4", "agentVersion": "0.4.0"}]);
    waiting["status"]["maintenance"] =
        json!({"id": "1", "pending": ["Upgrade"], "startsAt": "2026-12-27T12:00:00Z"});
    waiting["status"]["warnings"] =
        json!([{"reason": "SettingsPendingRestart", "message": "Text."}]);
    let denied = ["Archiving", "False", "StoreAccessDenied", "No."];
    let down = ["Available", "False", "Blocked", "No."];
    let clusters = objects([
        waiting,
        cluster("fine", "Healthy", &[]),
        cluster("bucket", "Healthy", &[denied]),
        cluster("down", "Blocked", &[down]),
    ]);
    let options = GlobalOptions {
        kubeconfig: None,
        context: None,
        namespace: None,
        output: OutputFormat::Json,
    };
    let invocation = Invocation {
        options: &options,
        namespace: "db".to_owned(),
        color: ColorMode::Disabled,
    };
    let output = to_json(&invocation, &mut summaries(&clusters), Some("example"));
    compat::assert_lines("cli/fleet-output.txt", compat::describe::json("$", &output));
}
