//! User actions in a drill. They use only the Kubernetes API and values shown in the status.

use serde_json::{Value, json};

use super::DrillError;
use super::scene::Scene;
use super::undo::Undo;
use testbed::stage::{Name, Picture, Stage, StageError, consent_in};

impl Scene<'_> {
    /// Approves the loss of acknowledged writes.
    pub(super) fn accept_loss(&mut self, picture: &Picture) -> Result<(), DrillError> {
        self.loss_accepted = true;
        self.consent(picture, "accept-loss")
    }

    /// Applies the approval annotation exactly as `status.why` suggests it.
    pub(super) fn consent(&self, picture: &Picture, kind: &str) -> Result<(), DrillError> {
        let sentence = picture.sentence();
        let consent = consent_in(&sentence, kind).ok_or_else(|| {
            DrillError::NotSo(format!("the status has no approval command: {sentence}"))
        })?;
        let name = self.name.name.clone();
        self.kubectl(&["annotate", "mysqlcluster", &name, "--overwrite", &consent])
            .map(drop)
    }

    /// Overwrites `status.ha`, as restoring an old backup of the resource would.
    pub(super) fn restore_record(&self, picture: &Picture) -> Result<(), DrillError> {
        self.strike();
        Ok(self.stage.restore_record(&self.name, picture)?)
    }

    /// Pauses reconciliation until `resume`.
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

    /// Changes `spec.config`. Null removes the setting.
    pub(super) fn set(&self, setting: &str, value: &Value) -> Result<(), DrillError> {
        self.strike();
        let patch = json!({"spec": {"config": {setting: value}}});
        Ok(self.stage.change(&self.name, patch)?)
    }
}

pub(super) fn set_paused(stage: &Stage, name: &Name, paused: bool) -> Result<(), StageError> {
    stage.change(name, json!({"spec": {"paused": paused}}))
}
