//! Checks the conditions about owned objects against the compatibility baseline.

use std::iter::empty;
use std::time::Duration;

use manifests::OnConflict;

use super::conflict::Conflict;
use super::error::ReconcileError;
use super::references::{self, Missing};
use super::report::{self, Standing};
use super::{GameDays, Valid, game_days};
use crate::pki::PkiError;

/// One error for each reason.
fn errors() -> Vec<ReconcileError> {
    let (api, text) = (|| Box::new(kube::Error::TlsRequired), String::new);
    vec![
        ReconcileError::Api {
            verb: "",
            kind: "",
            name: text(),
            source: api(),
        },
        ReconcileError::CannotGrow {
            claim: text(),
            has: text(),
            wants: text(),
            source: api(),
        },
        ReconcileError::SettingsWait { map: text() },
        ReconcileError::Certificate {
            secret: text(),
            source: PkiError::Read {
                what: "",
                why: text(),
            },
        },
        ReconcileError::Expired {
            secret: text(),
            namespace: text(),
            since: time::OffsetDateTime::UNIX_EPOCH,
        },
        ReconcileError::GivenLacks {
            secret: text(),
            keys: Vec::new(),
        },
        ReconcileError::Unusable {
            secret: text(),
            key: "",
            why: text(),
        },
        ReconcileError::TooOften {
            kind: "",
            name: text(),
            fields: Vec::new(),
            pause: Duration::ZERO,
        },
        ReconcileError::ClaimEnds {
            pod: text(),
            namespace: text(),
            claim: text(),
            keep: text(),
        },
        ReconcileError::Foreign {
            kind: "",
            name: text(),
            owner: text(),
        },
    ]
}

#[test]
fn condition_types_and_reasons() {
    let conflict = Conflict {
        kind: "Service",
        name: String::new(),
        held: Vec::new(),
        decision: OnConflict::Yield,
    };
    let mut all = report::conditions(&[String::new()], &[], Standing::AsWanted, [conflict].iter());
    for error in errors() {
        all.extend(report::conditions(
            &[],
            &[error],
            Standing::AsWanted,
            empty(),
        ));
    }
    for state in [
        Standing::AsWanted,
        Standing::VolumesLarger(String::new()),
        Standing::Paused,
    ] {
        all.extend(report::conditions(&[], &[], state, empty()));
    }
    let missing = Missing {
        field: "",
        secret: String::new(),
        namespace: String::new(),
    };
    all.extend([
        references::condition(&[]),
        references::condition(&[missing]),
    ]);
    let valid = Valid {
        cluster: manifests::validate(&compat::load("clusters/full.yaml")).unwrap(),
        agent_image: String::new(),
    };
    for mode in [GameDays::Off, GameDays::Armed] {
        all.extend(game_days::condition(&valid, mode));
    }
    compat::assert_lines(
        "status/resources.txt",
        all.iter()
            .map(|condition| format!("{} {}", condition.kind, condition.reason)),
    );
}
