//! Validates a spec again, in case the CRD rules did not apply to it. Builders accept only a
//! [`ValidatedCluster`]. Invalid values are reported, not corrected.

use api::{
    Adopt, Failover, MySQLCluster, MySQLClusterSpec, PodTemplate, Policy, Rebuild, Resources,
    ServiceTemplate, Storage, forced, period_seconds,
};
use std::collections::BTreeMap;

use crate::quantity;

/// A validation error for one field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct Invalid {
    /// Path of the field.
    pub field: &'static str,
    /// How to correct the value.
    pub message: String,
}

/// A cluster that passed [`validate`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct ValidatedCluster {
    /// Name of the resource.
    pub name: String,
    /// Namespace of the resource.
    pub namespace: String,
    /// UID of the resource.
    pub uid: String,
    /// Number of instances, 1 to 9.
    pub replicas: u32,
    /// Image of mysqld.
    pub image: String,
    /// The volume of each instance.
    pub storage: Storage,
    /// CPU and memory of mysqld.
    pub resources: Resources,
    /// mysqld options, none of which is a managed setting.
    pub config: BTreeMap<String, String>,
    /// Pod customization.
    pub pod_template: PodTemplate,
    /// Primary Service customization.
    pub primary_service: ServiceTemplate,
    /// Replica Service customization.
    pub replica_service: ServiceTemplate,
    /// What happens to the volumes when the resource is deleted.
    pub deletion_policy: Policy,
    /// Whether the API server refuses the deletion.
    pub protection: bool,
    /// The highest blast class allowed for game days; `None` disallows them.
    pub blast_class_max: Option<u32>,
}

/// Validates a cluster and returns all errors.
pub fn validate(cluster: &MySQLCluster) -> Result<ValidatedCluster, Vec<Invalid>> {
    let mut found = Found(Vec::new());
    // Destructured, so that a new field cannot be forgotten here.
    let MySQLClusterSpec {
        replicas,
        image,
        storage,
        resources,
        config,
        pod_template,
        primary_service,
        replica_service,
        deletion,
        adopt,
        game_days,
        rebuild,
        failover,
        // These affect no generated object, and all their values are valid.
        durability: _,
        reads: _,
        offline: _,
        paused: _,
    } = cluster.spec.clone();
    found.image(&image);
    found.adopt(adopt.as_ref());
    found.storage(&storage);
    found.config(&config);
    found.pod_template(&pod_template);
    found.lengths(failover, &rebuild);
    found.free("spec.primaryService.labels", &primary_service.labels);
    found.free("spec.replicaService.labels", &replica_service.labels);
    found.ours(
        "spec.primaryService.annotations",
        &primary_service.annotations,
        &[OURS],
    );
    found.ours(
        "spec.replicaService.annotations",
        &replica_service.annotations,
        &[OURS],
    );
    let validated = ValidatedCluster {
        name: found.name(cluster.metadata.name.as_deref()),
        namespace: found.given("metadata.namespace", cluster.metadata.namespace.as_deref()),
        uid: found.given("metadata.uid", cluster.metadata.uid.as_deref()),
        replicas: found.number("spec.replicas", replicas, 9),
        image,
        storage,
        resources,
        config,
        pod_template,
        primary_service,
        replica_service,
        deletion_policy: deletion.policy,
        protection: deletion.protection,
        blast_class_max: game_days.map(|allowed| {
            let most = allowed.blast_class_max;
            found.number("spec.gameDays.blastClassMax", most, 3)
        }),
    };
    if found.0.is_empty() {
        Ok(validated)
    } else {
        Err(found.0)
    }
}

/// Prefix of Katazuke's labels and annotations.
const OURS: &str = "mysql.katazuke.dev/";

struct Found(Vec<Invalid>);

impl Found {
    fn add(&mut self, field: &'static str, message: impl Into<String>) {
        self.0.push(Invalid {
            field,
            message: message.into(),
        });
    }

    fn check(&mut self, good: bool, field: &'static str, message: &str) {
        if !good {
            self.add(field, message);
        }
    }

    fn given(&mut self, field: &'static str, value: Option<&str>) -> String {
        let value = value.unwrap_or_default();
        self.check(
            !value.is_empty(),
            field,
            "is missing: read the resource from the API server",
        );
        value.to_owned()
    }

    fn name(&mut self, name: Option<&str>) -> String {
        let name = name.unwrap_or_default();
        let letters = name
            .bytes()
            .all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        let good = (1..=40).contains(&name.len())
            && letters
            && name.starts_with(|first: char| first.is_ascii_lowercase())
            && !name.ends_with('-');
        self.check(
            good,
            "metadata.name",
            "must have at most 40 lowercase letters, digits and hyphens, start with a letter \
             and not end with a hyphen",
        );
        name.to_owned()
    }

    fn number(&mut self, field: &'static str, value: i32, most: u32) -> u32 {
        match u32::try_from(value) {
            Ok(number) if (1..=most).contains(&number) => number,
            Ok(_) | Err(_) => {
                self.add(field, format!("must be between 1 and {most}"));
                1
            }
        }
    }

    fn image(&mut self, image: &str) {
        let good = !image.is_empty() && !image.contains(char::is_whitespace);
        self.check(
            good,
            "spec.image",
            "must be a MySQL 8.4 or 9.7 image, such as mysql:9.7",
        );
    }

    /// Checks only the UID's syntax. The operator looks up the PVCs.
    fn adopt(&mut self, adopt: Option<&Adopt>) {
        let is_one = |uid: &str| {
            let fits = |c: char| c.is_ascii_alphanumeric() || c == '-';
            (1..=63).contains(&uid.len()) && uid.chars().all(fits)
        };
        self.check(
            adopt.is_none_or(|adopt| is_one(&adopt.cluster_uid)),
            "spec.adopt.clusterUid",
            "must match the PVC label mysql.katazuke.dev/cluster-uid",
        );
    }

    fn storage(&mut self, storage: &Storage) {
        let good = quantity::nano(&storage.size).is_some_and(|size| size > 0);
        self.check(
            good,
            "spec.storage.size",
            "must be a positive size, such as 20Gi",
        );
    }

    fn config(&mut self, config: &BTreeMap<String, String>) {
        const FIELD: &str = "spec.config";
        for (key, value) in config {
            if let Some(row) = forced(key) {
                let (name, reason) = (row.name, row.reason);
                self.add(
                    FIELD,
                    format!("remove {name}: managed by Katazuke {reason}"),
                );
            } else if !is_setting(key) {
                self.add(FIELD, format!("{key:?} is not a valid mysqld option name"));
            }
            // Control characters other than tab could inject a line into my.cnf.
            if value.contains(|letter: char| letter.is_control() && letter != '\t') {
                self.add(FIELD, format!("the value of {key:?} must be a single line"));
            }
        }
    }

    fn pod_template(&mut self, template: &PodTemplate) {
        let restricted = "must be a non-root ID, such as 999";
        self.check(
            template.run_as_user > 0,
            "spec.podTemplate.runAsUser",
            restricted,
        );
        self.check(
            template.fs_group > 0,
            "spec.podTemplate.fsGroup",
            restricted,
        );
        self.free("spec.podTemplate.labels", &template.labels);
        self.ours(
            "spec.podTemplate.annotations",
            &template.annotations,
            &[OURS],
        );
    }

    fn free(&mut self, field: &'static str, labels: &BTreeMap<String, String>) {
        self.ours(field, labels, &[OURS, "app.kubernetes.io/"]);
    }

    /// Rejects keys that the operator uses to select its objects.
    fn ours(&mut self, field: &'static str, keys: &BTreeMap<String, String>, ours: &[&str]) {
        for key in keys.keys() {
            if ours.iter().any(|prefix| key.starts_with(prefix)) {
                self.add(field, format!("remove {key}: its prefix is reserved"));
            }
        }
    }

    fn lengths(&mut self, failover: Failover, rebuild: &Rebuild) {
        let silence = failover.silence_seconds;
        self.number("spec.failover.silenceSeconds", silence, 300);
        let (old_volume, archive) = (&rebuild.keep_old_volume_for, &rebuild.keep_archive_for);
        self.period("spec.rebuild.keepOldVolumeFor", old_volume);
        self.period("spec.rebuild.keepArchiveFor", archive);
    }

    fn period(&mut self, field: &'static str, text: &str) {
        self.check(
            period_seconds(text).is_some(),
            field,
            "must be a duration in s, m, h or d, such as 24h",
        );
    }
}

fn is_setting(key: &str) -> bool {
    key.len() <= 128
        && key.starts_with(|first: char| first.is_ascii_alphabetic())
        && key
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.'))
}
