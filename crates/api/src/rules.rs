//! CEL validation rules for MySQLCluster. Each message tells the user which values are valid.
//!
//! The API server estimates a rule's cost from the size of its input, so every string or map that a
//! rule reads needs an entry in [`SIZE_LIMITS`].

use crate::forced::{FORCED_SETTINGS, Forced};

/// A CRD validation rule.
pub(crate) struct Rule {
    /// Dot-separated schema path.
    pub(crate) at: &'static str,
    /// CEL expression that is true for valid values.
    pub(crate) cel: String,
    /// Error message for invalid values.
    pub(crate) message: String,
}

pub(crate) fn rule(at: &'static str, cel: &str, message: &'static str) -> Rule {
    Rule {
        at,
        cel: cel.to_owned(),
        message: message.to_owned(),
    }
}

/// A size limit at a schema path. `*` selects map values or list items.
#[derive(Clone, Copy)]
pub(crate) enum Bound {
    /// Maximum number of map keys.
    Properties(&'static str, i64),
    /// Maximum string length.
    Length(&'static str, i64),
    /// Maximum number of list items.
    Items(&'static str, i64),
}

pub(crate) const BOUNDS: &[Bound] = &[
    Bound::Length("spec.image", 512),
    Bound::Length("spec.storage.size", 32),
    Bound::Length("spec.storage.storageClassName", 253),
    Bound::Properties("spec.config", 64),
    Bound::Length("spec.config.*", 1024),
    Bound::Properties("spec.resources.requests", 16),
    Bound::Length("spec.resources.requests.*", 32),
    Bound::Properties("spec.resources.limits", 16),
    Bound::Length("spec.resources.limits.*", 32),
    Bound::Properties("spec.podTemplate.labels", 32),
    Bound::Length("spec.podTemplate.labels.*", 63),
    Bound::Properties("spec.podTemplate.annotations", 32),
    Bound::Length("spec.podTemplate.annotations.*", 8192),
    Bound::Properties("spec.podTemplate.nodeSelector", 32),
    Bound::Length("spec.podTemplate.nodeSelector.*", 63),
    Bound::Length("spec.podTemplate.priorityClassName", 253),
    Bound::Length("spec.podTemplate.runtimeClassName", 253),
    Bound::Properties("spec.primaryService.labels", 32),
    Bound::Length("spec.primaryService.labels.*", 63),
    Bound::Properties("spec.primaryService.annotations", 32),
    Bound::Length("spec.primaryService.annotations.*", 8192),
    Bound::Properties("spec.replicaService.labels", 32),
    Bound::Length("spec.replicaService.labels.*", 63),
    Bound::Properties("spec.replicaService.annotations", 32),
    Bound::Length("spec.replicaService.annotations.*", 8192),
    Bound::Length("spec.adopt.clusterUid", 63),
    Bound::Length("spec.rebuild.keepOldVolumeFor", 16),
    Bound::Length("spec.rebuild.keepArchiveFor", 16),
];

/// Returns all rules, in the order of the spec fields.
pub(crate) fn all() -> Vec<Rule> {
    let mut rules = vec![
        name(),
        rule(
            "spec.replicas",
            "self >= 1 && self <= 9",
            "must be between 1 and 9; to stop all instances, set offline: true",
        ),
        // A transition rule, so that a single instance created with Fsynced stays editable.
        rule(
            "spec",
            "self.replicas > 1 || oldSelf.replicas == 1 || self.durability.acknowledge != 'Fsynced'",
            "durability.acknowledge: Fsynced requires a replica; keep replicas at 2 or more, or \
             set acknowledge: Received in the same update",
        ),
    ];
    rules.push(rule(
        "spec.image",
        r"self.matches(r'^\S+$')",
        "must be a MySQL 8.4 or 9.7 image, such as mysql:9.7",
    ));
    rules.extend(storage());
    rules.extend(resources());
    rules.extend(config());
    rules.extend(FORCED_SETTINGS.iter().map(forced_setting));
    rules.extend(pod_template());
    rules.extend(service(
        "spec.primaryService.labels",
        "spec.primaryService.annotations",
    ));
    rules.extend(service(
        "spec.replicaService.labels",
        "spec.replicaService.annotations",
    ));
    rules.extend(behaviour());
    rules
}

fn name() -> Rule {
    rule(
        "",
        "size(self.metadata.name) <= 40 && self.metadata.name.matches(r'^[a-z]([a-z0-9-]*[a-z0-9])?$')",
        "metadata.name: must have at most 40 lowercase letters, digits and hyphens, start with \
         a letter and not end with a hyphen",
    )
}

/// The size may decrease, so that a user can revert an expansion that Kubernetes rejected. Existing
/// volumes do not shrink.
fn storage() -> [Rule; 2] {
    [
        rule(
            "spec.storage.size",
            "isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))",
            "must be a positive size, such as 20Gi",
        ),
        rule(
            "spec.storage",
            "has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)",
            "storageClassName cannot be changed; to use another class, migrate the data to a \
             new cluster",
        ),
    ]
}

fn resources() -> [Rule; 3] {
    let quantities = "self.all(name, isQuantity(string(self[name])))";
    [
        rule(
            "spec.resources.requests",
            quantities,
            "must be quantities, such as cpu: \"1\" or memory: 2Gi",
        ),
        rule(
            "spec.resources.limits",
            quantities,
            "must be quantities, such as cpu: \"2\" or memory: 2Gi",
        ),
        rule(
            "spec.resources",
            "!has(self.requests) || !has(self.limits) || self.requests.all(name, !(name in self.limits) || !isQuantity(string(self.requests[name])) || !isQuantity(string(self.limits[name])) || quantity(string(self.requests[name])).compareTo(quantity(string(self.limits[name]))) <= 0)",
            "requests must not exceed limits",
        ),
    ]
}

/// Matches mysqld option names, including structured and component variables.
const SETTING: &str = "^[A-Za-z][A-Za-z0-9_.-]{0,127}$";

fn config() -> [Rule; 2] {
    [
        rule(
            "spec.config",
            &format!("self.all(key, key.matches(r'{SETTING}'))"),
            "keys must be mysqld option names (letters, digits, '_', '-', '.'), such as \
             max_connections",
        ),
        rule(
            "spec.config",
            r"self.all(key, !self[key].matches(r'[\x00-\x08\x0a-\x1f\x7f]'))",
            "values must be a single line without control characters",
        ),
    ]
}

/// Each setting has its own rule. A single rule that names the offending key in a message
/// expression exceeds the API server's CEL cost budget.
fn forced_setting(row: &Forced) -> Rule {
    let pattern = row.pattern();
    let Forced { name, reason } = row;
    Rule {
        at: "spec.config",
        cel: format!("self.all(key, !key.lowerAscii().replace('-', '_').matches(r'{pattern}'))"),
        message: format!("remove {name}: managed by Katazuke {reason}"),
    }
}

fn pod_template() -> Vec<Rule> {
    let mut rules = vec![
        rule("spec.podTemplate.labels", LABELS, LABELS_SENTENCE),
        rule("spec.podTemplate.labels", LABELS_FREE, LABELS_FREE_SENTENCE),
        rule(
            "spec.podTemplate.annotations",
            ANNOTATIONS,
            ANNOTATIONS_SENTENCE,
        ),
        rule("spec.podTemplate.nodeSelector", LABELS, LABELS_SENTENCE),
    ];
    rules.push(rule(
        "spec.podTemplate.runAsUser",
        "self > 0 && self < 2147483648",
        "must be a non-root user ID, such as 999",
    ));
    rules.push(rule(
        "spec.podTemplate.fsGroup",
        "self > 0 && self < 2147483648",
        "must be a non-root group ID, such as 999",
    ));
    rules
}

const LABELS: &str = "self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())";
const LABELS_SENTENCE: &str = "must be valid Kubernetes labels, such as team: payments";
const LABELS_FREE: &str = "self.all(key, !key.startsWith('mysql.katazuke.dev/') && !key.startsWith('app.kubernetes.io/'))";
const LABELS_FREE_SENTENCE: &str =
    "must not use the reserved prefixes mysql.katazuke.dev/ and app.kubernetes.io/";
const ANNOTATIONS: &str = "self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith('mysql.katazuke.dev/'))";
const ANNOTATIONS_SENTENCE: &str = "must have valid annotation keys, such as example.com/owner, without the reserved prefix \
     mysql.katazuke.dev/";

fn service(labels: &'static str, annotations: &'static str) -> [Rule; 3] {
    [
        rule(labels, LABELS, LABELS_SENTENCE),
        rule(labels, LABELS_FREE, LABELS_FREE_SENTENCE),
        rule(annotations, ANNOTATIONS, ANNOTATIONS_SENTENCE),
    ]
}

fn behaviour() -> [Rule; 6] {
    let period = "self.matches(r'^[0-9]{1,5}[smhd]$')";
    [
        rule(
            "spec.adopt.clusterUid",
            "self.matches(r'^[0-9A-Za-z-]+$')",
            "must match the PVC label mysql.katazuke.dev/cluster-uid",
        ),
        // A transition rule: it is not evaluated on creation.
        rule(
            "spec",
            "!has(self.adopt) || (has(oldSelf.adopt) && self.adopt == oldSelf.adopt)",
            "adopt can only be set at creation; leave it unchanged or remove it",
        ),
        rule(
            "spec.rebuild.keepOldVolumeFor",
            period,
            "must be a duration in s, m, h or d, such as 24h",
        ),
        rule(
            "spec.rebuild.keepArchiveFor",
            period,
            "must be a duration in s, m, h or d, such as 30d; 0d means forever",
        ),
        rule(
            "spec.failover.silenceSeconds",
            "self >= 1 && self <= 300",
            "must be between 1 and 300 seconds",
        ),
        rule(
            "spec.gameDays.blastClassMax",
            "self >= 1 && self <= 3",
            "must be 1 (one replica), 2 (also the primary) or 3 (several instances); to \
             disallow game days, remove gameDays",
        ),
    ]
}
