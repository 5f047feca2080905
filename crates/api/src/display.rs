//! `Display` for the enums that appear in status fields, metric labels and reports.
//! It prints the serialized name, so `#[serde(rename)]` is the only place that sets it.

use std::fmt;

use serde::Serialize;

use crate::{
    BackupPhase, CrashPoint, DrillTarget, EncryptionType, ExpectedPrimary, RestartOrder,
    RestorePhase, RunPhase, Scenario, SourcePhase, TransitionKind, TransitionStep, Verdict,
    VerificationResult,
};

macro_rules! display_serialized_name {
    ($($name:ty),+) => {$(
        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.serialize(formatter)
            }
        }
    )+};
}

display_serialized_name!(
    BackupPhase,
    EncryptionType,
    RestorePhase,
    VerificationResult,
    CrashPoint,
    RunPhase,
    ExpectedPrimary,
    RestartOrder,
    Scenario,
    SourcePhase,
    DrillTarget,
    TransitionKind,
    TransitionStep,
    Verdict
);
