//! Checks `status.ha` and the HA loop's metric label values against the compatibility baseline.

use api::{HaRecord, MySQLClusterStatus};
use katazuke_core::consent::Asked;
use leader::NotLeading;
use wire::Outcome;

use super::error::{ActError, PassError};
use super::record::{self, Unreadable};
use super::{act, aftermath, report, telling};
use crate::endpoints::LeadError;

fn unreadable() -> Unreadable {
    Unreadable {
        field: "watermark",
        why: String::new(),
    }
}

#[test]
fn ha_status_is_read_and_written_without_loss() {
    let stored: Vec<HaRecord> = compat::load("status/ha.yaml");
    let written: Vec<HaRecord> = stored
        .iter()
        .map(|stored| record::write(&record::read(Some(stored)).unwrap()))
        .collect();
    compat::assert_document("status/ha.yaml", &written);
}

#[test]
fn status_of_an_unreadable_record() {
    let status = report::unreadable(
        &MySQLClusterStatus::default(),
        &unreadable(),
        &report::now(),
    );
    compat::assert_document("status/unreadable.yaml", &status);
}

#[test]
fn outcome_and_refusal_labels() {
    let mut lines = vec![format!("outcome={}", act::outcome_label(None))];
    for outcome in compat::load::<Vec<Outcome>>("wire/outcome.yaml") {
        lines.push(format!("outcome={}", act::outcome_label(Some(&outcome))));
        if let Outcome::Refused { refusal, .. } = outcome {
            lines.push(format!("gate={}", aftermath::gate_name(refusal)));
        }
    }
    for annotation in Asked::known().chain([Asked::Unknown]) {
        let gate = telling::annotation_gate(annotation);
        lines.push(format!("act={} gate={gate}", annotation.word()));
    }
    compat::assert_lines("metrics/operator-outcomes.txt", lines);
}

#[test]
fn error_labels() {
    let (api, text) = (|| kube::Error::TlsRequired, String::new);
    let pass = [
        PassError::ReadCluster(api()),
        PassError::ReadRecord(unreadable()),
        PassError::WriteStatus(api()),
        PassError::NotLeading(NotLeading),
    ];
    let action = [
        ActError::RecordConflict,
        ActError::WriteRecord(api()),
        ActError::Order(NotLeading.into()),
        ActError::SetRole(api()),
        ActError::LeadWriters(LeadError::NotSelected { service: text() }),
        ActError::Create {
            object: text(),
            source: api(),
        },
        ActError::NoValidSpec,
        ActError::Delete(api()),
        ActError::AnotherPod,
        ActError::Volume(api()),
        ActError::VolumeInUse,
        ActError::AnotherClaim { name: text() },
        ActError::ClaimEnds { name: text() },
        ActError::ClaimEndsUnseen { name: text() },
        ActError::ForeignPod { name: text() },
        ActError::LabelledTooOften {
            namespace: text(),
            name: text(),
        },
    ];
    let reasons = pass
        .iter()
        .map(PassError::reason)
        .chain(action.iter().map(ActError::reason));
    compat::assert_lines("metrics/operator-errors.txt", reasons);
}
