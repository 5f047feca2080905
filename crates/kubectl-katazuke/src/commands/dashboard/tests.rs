//! The pages for statuses that are hard to produce on a real cluster.

use api::{Level, Runbook};
use serde_json::{Value, json};

use super::{backups, cluster, manual};
use crate::shared::fleet::feed::Feed;
use crate::shared::fleet::fixtures::{cluster as healthy, now, objects};
use crate::shared::fleet::summary::Surroundings;

fn page(object: Value) -> String {
    let clusters = Feed {
        objects: Some(objects([object])),
        failure: None,
    };
    let key = ("db".to_owned(), "shop".to_owned());
    cluster::sections(
        &key,
        "",
        &clusters,
        Surroundings {
            leases: &Feed::default(),
            namespaces: &Feed::default(),
        },
        &Feed::default(),
        &Feed::default(),
        now(),
    )
    .into_string()
}

fn periods(object: Value) -> Vec<(Level, String)> {
    let cluster: api::MySQLCluster = serde_json::from_value(object).unwrap();
    let backups = cluster.status.as_ref().unwrap().backup.as_ref().unwrap();
    let periods = backups::periods(&cluster, backups).into_iter();
    let hours = periods.map(|it| {
        let to = it.to.unwrap_or_else(now);
        (
            it.level,
            format!("{}-{}", it.from.strftime("%H"), to.strftime("%H")),
        )
    });
    hours.collect()
}

#[test]
fn the_window_excludes_gaps_and_stalled_archiving() {
    let period = |level, hours: &str| (level, hours.to_owned());
    assert_eq!(
        periods(healthy("shop", "Healthy", &[])),
        [period(Level::Ok, "02-12")]
    );

    let mut object = healthy(
        "shop",
        "Healthy",
        &[["Archiving", "False", "StoreUnavailable", "No."]],
    );
    object["status"]["backup"]["restorableFrom"] = json!("2026-12-24T10:00:00Z");
    let expected = [
        period(Level::Warning, "02-10"),
        period(Level::Ok, "10-11"),
        period(Level::Critical, "11-12"),
    ];
    assert_eq!(periods(object.clone()), expected);

    object["status"]["backup"]["restorableFrom"].take();
    assert_eq!(periods(object), [period(Level::Warning, "02-12")]);
}

#[test]
fn a_migration_shows_its_step_lag_and_comparison() {
    let mut object = healthy(
        "shop",
        "Healthy",
        &[["SourceMatches", "False", "Differs", "Table <b> differs."]],
    );
    object["spec"]["source"] = json!({"host": "old", "secretName": "old"});
    object["status"]["source"] = json!({"phase": "Following", "lagSeconds": 20});
    let page = page(object);
    let (_, section) = page.split_once("Migration from old:3306").unwrap();
    for expected in [
        r#"<li class="OK">Copy</li><li class="Notice" aria-current="step">Replicate</li><li>Catch up</li>"#,
        "At least 20 s behind",
        "Table &lt;b&gt; differs.",
    ] {
        assert!(section.contains(expected), "{expected} is not in {section}");
    }
}

#[test]
fn every_link_of_a_runbook_leads_to_an_embedded_heading() {
    let mut links = 0;
    for runbook in <Runbook as strum::VariantArray>::VARIANTS {
        let path = format!("runbooks/{}.md", runbook.name());
        let page = manual::section(&path, &manual::Subject::default())
            .unwrap()
            .into_string();
        assert!(!page.contains(".md)"), "{page}");
        for link in page.split("href=\"docs/").skip(1) {
            let link = link.split('"').next().unwrap();
            let (path, fragment) = link.split_once('#').unwrap_or((link, ""));
            let target = manual::section(path, &manual::Subject::default())
                .unwrap()
                .into_string();
            let has_heading = target.contains(&format!("id=\"{fragment}\""));
            assert!(fragment.is_empty() || has_heading, "{link}");
            links += 1;
        }
    }
    assert!(links > 30);
}

#[test]
fn a_runbook_names_the_cluster_and_its_context() {
    let subject = manual::Subject {
        cluster: Some(("shop", "db")),
        operator_namespace: "system",
        context_option: " --context eu",
    };
    for (path, expected) in [
        (
            "runbooks/KatazukeCertificateEnding.md",
            "kubectl -n shop --context eu delete secret db-ca",
        ),
        (
            "runbooks/KatazukeOperatorNotLeading.md",
            "kubectl -n system --context eu describe pods",
        ),
        (
            "runbooks/KatazukeDiskFilling.md",
            "href=\"clusters/shop/db/docs/guide/storage.md#log-space\"",
        ),
        (
            "guide/restore.md",
            "kubectl katazuke restore shop --replace",
        ),
    ] {
        let page = manual::section(path, &subject).unwrap().into_string();
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
}
