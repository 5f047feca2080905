//! Updates the cluster metrics from the results of a pass.

pub(crate) mod step_timer;
pub(crate) mod write_gap;

use std::collections::BTreeMap;

use api::MySQLClusterStatus;
use katazuke_core::conditions::InstanceReport;
use katazuke_core::observed::Role;
use katazuke_core::record::Record;
use katazuke_core::{Judgement, Observed};
use tokio::time::Instant;

use super::HaReconciler;
use super::metrics::step_timer::CompletedStep;
use crate::context::ResourceReport;
use crate::metrics::{InstanceLabels, RoleLabel, RoleLabels, StepLabels};

/// Converts to a gauge value, saturating on overflow.
fn gauge_value(value: impl TryInto<i64>) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

impl HaReconciler {
    pub(super) fn update_cluster_metrics(
        &self,
        observed: &Observed,
        judgement: &Judgement,
        findings: &ResourceReport,
    ) {
        let metrics = &self.context.metrics;
        let labels = &self.labels;
        let situation = judgement.situation;
        metrics
            .situations
            .record_situation(labels, situation, Instant::now());
        let surplus = observed
            .instances
            .keys()
            .filter(|ordinal| observed.is_surplus(**ordinal))
            .count();
        let unused_pvcs = observed.unused_pvcs.present().map_or(0, Vec::len);
        for (gauge, value) in [
            (&metrics.epoch, gauge_value(observed.record.epoch)),
            (&metrics.ackers, gauge_value(observed.record.ackers.len())),
            (&metrics.acknowledgements, gauge_value(observed.record.k)),
            (&metrics.unused_pvcs, gauge_value(unused_pvcs)),
            (&metrics.surplus_instances, gauge_value(surplus)),
            (
                &metrics.settings_drifted,
                gauge_value(observed.drifted_settings().count()),
            ),
        ] {
            gauge.get_or_create(labels).set(value);
        }
        if let Some(expiry) = findings.expiries.ca {
            let gauge = &metrics.ca_expiry;
            gauge.get_or_create(labels).set(expiry);
        }
        let expiries = findings
            .expiries
            .instances
            .iter()
            .map(|(instance, expiry)| (instance_labels(instance), *expiry));
        let gauge = &metrics.certificate_expiry;
        gauge.set_all(labels, expiries.collect());
    }

    pub(super) fn update_instance_metrics(&self, observed: &Observed, reports: &[InstanceReport]) {
        let metrics = &self.context.metrics;
        let labels = &self.labels;
        let mut roles = BTreeMap::new();
        let mut errant = BTreeMap::new();
        for report in reports {
            let instance = observed.name(report.ordinal);
            if let Some(gtids) = &report.errant {
                errant.insert(instance_labels(&instance), gauge_value(gtids.count()));
            }
            let role = match report.role {
                None => continue,
                Some(Role::Primary | Role::Promoted) => RoleLabel::Primary,
                Some(Role::Replica) => RoleLabel::Replica,
            };
            roles.insert(RoleLabels { instance, role }, 1);
        }
        let ready = &metrics.instances_ready;
        ready.get_or_create(labels).set(gauge_value(roles.len()));
        metrics.role.set_all(labels, roles);
        metrics.errant_transactions.set_all(labels, errant);
    }

    pub(super) fn update_condition_metrics(&self, status: &MySQLClusterStatus) {
        let metrics = &self.context.metrics;
        metrics.set_conditions(&self.labels, &status.conditions);
    }

    /// Records the duration of the transition step that an HA record update completed, if any.
    pub(super) fn record_step_duration(&mut self, before: &Record, after: &Record, at: Instant) {
        let before = before.transition.as_ref();
        let after = after.transition.as_ref();
        if let Some(CompletedStep {
            kind,
            step,
            duration,
        }) = self.step_timer.on_record_update(before, after, at)
        {
            let step_labels = StepLabels {
                transition: kind.name().to_owned(),
                step: step.name().to_owned(),
            };
            let histogram = self
                .context
                .metrics
                .step_duration
                .get_or_create(&self.labels, step_labels);
            histogram.observe(duration.as_secs_f64());
        }
    }
}

fn instance_labels(instance: &str) -> InstanceLabels {
    InstanceLabels {
        instance: instance.to_owned(),
    }
}
