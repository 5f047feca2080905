//! Updates the cluster metrics from the results of a pass.

use std::collections::BTreeMap;

use api::MySQLClusterStatus;
use katazuke_core::conditions::InstanceReport;
use katazuke_core::observed::Role;
use katazuke_core::record::Record;
use katazuke_core::{Judgement, Observed};
use tokio::time::Instant;

use super::Clustering;
use super::steps::Ended;
use crate::context::Findings;
use crate::metrics::{InstanceLabels, RoleLabel, RoleLabels, StepLabels};

/// Converts to a gauge value, saturating on overflow.
fn number(value: impl TryInto<i64>) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

impl Clustering {
    pub(super) fn measure(&self, observed: &Observed, judgement: &Judgement, found: &Findings) {
        let (metrics, labels) = (&self.context.metrics, &self.labels);
        let situation = judgement.situation;
        metrics.situations.judged(labels, situation, Instant::now());
        let leaving = observed.instances.keys();
        let leaving = leaving.filter(|of| observed.is_extra(**of)).count();
        let left = observed.left.present().map_or(0, Vec::len);
        for (gauge, value) in [
            (&metrics.epoch, number(observed.record.epoch)),
            (&metrics.ackers, number(observed.record.ackers.len())),
            (&metrics.acknowledgements, number(observed.record.k)),
            (&metrics.volumes_left, number(left)),
            (&metrics.instances_leaving, number(leaving)),
            (&metrics.settings_drifted, number(observed.drifts().count())),
        ] {
            gauge.get_or_create(labels).set(value);
        }
        if let Some(expiry) = found.expiries.authority {
            let gauge = &metrics.authority_expiry;
            gauge.get_or_create(labels).set(expiry);
        }
        let expiries = found.expiries.instances.iter();
        let expiries = expiries.map(|(instance, expiry)| (of_instance(instance), *expiry));
        let gauge = &metrics.certificate_expiry;
        gauge.set_all(labels, expiries.collect());
    }

    pub(super) fn measure_instances(&self, observed: &Observed, reports: &[InstanceReport]) {
        let (metrics, labels) = (&self.context.metrics, &self.labels);
        let (mut roles, mut errant) = (BTreeMap::new(), BTreeMap::new());
        for report in reports {
            let instance = observed.name(report.ordinal);
            if let Some(gtids) = &report.errant {
                errant.insert(of_instance(&instance), number(gtids.count()));
            }
            let role = match report.role {
                None => continue,
                Some(Role::Primary | Role::Promoted) => RoleLabel::Primary,
                Some(Role::Replica) => RoleLabel::Replica,
            };
            roles.insert(RoleLabels { instance, role }, 1);
        }
        let ready = &metrics.instances_ready;
        ready.get_or_create(labels).set(number(roles.len()));
        metrics.role.set_all(labels, roles);
        metrics.errant_transactions.set_all(labels, errant);
    }

    pub(super) fn measure_conditions(&self, told: &MySQLClusterStatus) {
        let metrics = &self.context.metrics;
        metrics.set_conditions(&self.labels, &told.conditions);
    }

    /// Records the duration of the transition step that an HA record update completed, if any.
    pub(super) fn measure_steps(&mut self, before: &Record, after: &Record, at: Instant) {
        let (before, after) = (before.transition.as_ref(), after.transition.as_ref());
        if let Some(Ended { kind, step, took }) = self.steps.recorded(before, after, at) {
            let of = StepLabels {
                transition: kind.name().to_owned(),
                step: step.name().to_owned(),
            };
            let histogram = self.context.metrics.step.of(&self.labels, of);
            histogram.observe(took.as_secs_f64());
        }
    }
}

fn of_instance(instance: &str) -> InstanceLabels {
    InstanceLabels {
        instance: instance.to_owned(),
    }
}
