//! What a person does to a cluster in a drill, with nothing but kubectl or what kubectl does. Never
//! what a person could not know: names and values come from the status.

use serde_json::{Value, json};

use super::DrillError;
use super::scene::Scene;
use super::undo::Undo;
use testbed::stage::{Name, Picture, Stage, StageError, consent_in};

impl Scene<'_> {
    /// With what was acknowledged and is not there.
    pub(super) fn accept_loss(&mut self, picture: &Picture) -> Result<(), DrillError> {
        self.loss_accepted = true;
        self.consent(picture, "accept-loss")
    }

    /// Does what a person does who reads `status.why` and has nothing else left:
    /// the command that stands there, as it stands there.
    pub(super) fn consent(&self, picture: &Picture, kind: &str) -> Result<(), DrillError> {
        let sentence = picture.sentence();
        let consent = consent_in(&sentence, kind).ok_or_else(|| {
            DrillError::NotSo(format!("no command of consent is named: {sentence}"))
        })?;
        let name = self.name.name.clone();
        self.kubectl(&["annotate", "mysqlcluster", &name, "--overwrite", &consent])
            .map(drop)
    }

    /// Puts another record into the status, as one who restores an older copy does.
    pub(super) fn restore_record(&self, picture: &Picture) -> Result<(), DrillError> {
        self.strike();
        Ok(self.stage.restore_record(&self.name, picture)?)
    }

    /// Nothing is done to the cluster until `resume`.
    pub(super) fn pause(&mut self) -> Result<(), DrillError> {
        self.broken.push(Undo::Resume(self.name.clone()));
        set_paused(self.stage, &self.name, true)?;
        self.until_said("Paused", |picture| picture.situation() == "Paused")
            .map(drop)
    }

    /// Undoes `pause`.
    pub(super) fn resume(&self) -> Result<(), DrillError> {
        Ok(set_paused(self.stage, &self.name, false)?)
    }

    /// Changes `spec.config`; null takes a setting away.
    pub(super) fn set(&self, setting: &str, value: &Value) -> Result<(), DrillError> {
        self.strike();
        let patch = json!({"spec": {"config": {setting: value}}});
        Ok(self.stage.change(&self.name, patch)?)
    }
}

pub(super) fn set_paused(stage: &Stage, name: &Name, paused: bool) -> Result<(), StageError> {
    stage.change(name, json!({"spec": {"paused": paused}}))
}
