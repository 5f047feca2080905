//! User actions in a drill. They use only the Kubernetes API and values shown in the status.

use serde_json::{Value, json};

use super::DrillError;
use super::context::DrillContext;
use super::undo::Undo;
use testbed::harness::{
    HarnessError, MysqlClusterName, StatusSnapshot, TestHarness, extract_approval,
};

impl DrillContext<'_> {
    /// Approves the loss of acknowledged writes.
    pub(super) fn accept_loss(&mut self, snapshot: &StatusSnapshot) -> Result<(), DrillError> {
        self.loss_accepted = true;
        self.approve(snapshot, "accept-loss")
    }

    /// Applies the approval annotation exactly as `status.why` suggests it.
    pub(super) fn approve(&self, snapshot: &StatusSnapshot, kind: &str) -> Result<(), DrillError> {
        let sentence = snapshot.summary();
        let approval = extract_approval(&sentence, kind).ok_or_else(|| {
            DrillError::Assertion(format!("the status has no approval command: {sentence}"))
        })?;
        let name = self.name.name.clone();
        self.kubectl(&["annotate", "mysqlcluster", &name, "--overwrite", &approval])
            .map(drop)
    }

    /// Overwrites `status.ha`, as restoring an old backup of the resource would.
    pub(super) fn restore_record(&self, snapshot: &StatusSnapshot) -> Result<(), DrillError> {
        self.record_fault_time();
        Ok(self.harness.restore_ha_record(&self.name, snapshot)?)
    }

    /// Pauses reconciliation until `resume`.
    pub(super) fn pause(&mut self) -> Result<(), DrillError> {
        self.undo_stack.push(Undo::Resume(self.name.clone()));
        set_paused(self.harness, &self.name, true)?;
        self.wait_for_status("Paused", |snapshot| snapshot.situation() == "Paused")
            .map(drop)
    }

    /// Undoes `pause`.
    pub(super) fn resume(&self) -> Result<(), DrillError> {
        Ok(set_paused(self.harness, &self.name, false)?)
    }

    /// Changes `spec.config`. Null removes the setting.
    pub(super) fn set_config(&self, setting: &str, value: &Value) -> Result<(), DrillError> {
        self.record_fault_time();
        let patch = json!({"spec": {"config": {setting: value}}});
        Ok(self.harness.patch_cluster(&self.name, patch)?)
    }
}

pub(super) fn set_paused(
    harness: &TestHarness,
    name: &MysqlClusterName,
    paused: bool,
) -> Result<(), HarnessError> {
    harness.patch_cluster(name, json!({"spec": {"paused": paused}}))
}
