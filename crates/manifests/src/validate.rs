//! Validates a spec again, in case the CRD rules did not apply to it. Builders accept only a
//! [`ValidatedCluster`]. Invalid values are reported, not corrected.

use api::{
    AdoptionSpec, ContainerResources, DeletionPolicy, FailoverSpec, MySQLCluster, MySQLClusterSpec,
    PodTemplate, RebuildSpec, ServiceTemplate, StorageSpec, managed_setting,
    parse_duration_seconds,
};
use std::collections::BTreeMap;

use crate::quantity;

/// A validation error for one field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct InvalidField {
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
    pub storage: StorageSpec,
    /// CPU and memory of mysqld.
    pub resources: ContainerResources,
    /// mysqld options, none of which is a managed setting.
    pub config: BTreeMap<String, String>,
    /// Pod customization.
    pub pod_template: PodTemplate,
    /// Primary Service customization.
    pub primary_service: ServiceTemplate,
    /// Replica Service customization.
    pub replica_service: ServiceTemplate,
    /// What happens to the volumes when the resource is deleted.
    pub deletion_policy: DeletionPolicy,
    /// Whether the API server refuses the deletion.
    pub protection: bool,
    /// The highest blast class allowed for game days; `None` disallows them.
    pub blast_class_max: Option<u32>,
}

/// Validates a cluster and returns all errors.
pub fn validate(cluster: &MySQLCluster) -> Result<ValidatedCluster, Vec<InvalidField>> {
    let mut validator = SpecValidator(Vec::new());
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
    validator.validate_image(&image);
    validator.validate_adoption(adopt.as_ref());
    validator.validate_storage(&storage);
    validator.validate_config(&config);
    validator.validate_pod_template(&pod_template);
    validator.validate_durations(failover, &rebuild);
    validator.reject_reserved_labels("spec.primaryService.labels", &primary_service.labels);
    validator.reject_reserved_labels("spec.replicaService.labels", &replica_service.labels);
    validator.reject_reserved_keys(
        "spec.primaryService.annotations",
        &primary_service.annotations,
        &[RESERVED_PREFIX],
    );
    validator.reject_reserved_keys(
        "spec.replicaService.annotations",
        &replica_service.annotations,
        &[RESERVED_PREFIX],
    );
    let validated = ValidatedCluster {
        name: validator.validate_name(cluster.metadata.name.as_deref()),
        namespace: validator
            .require_field("metadata.namespace", cluster.metadata.namespace.as_deref()),
        uid: validator.require_field("metadata.uid", cluster.metadata.uid.as_deref()),
        replicas: validator.validate_range("spec.replicas", replicas, 9),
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
            let max = allowed.blast_class_max;
            validator.validate_range("spec.gameDays.blastClassMax", max, 3)
        }),
    };
    if validator.0.is_empty() {
        Ok(validated)
    } else {
        Err(validator.0)
    }
}

/// Prefix of Katazuke's labels and annotations.
const RESERVED_PREFIX: &str = "mysql.katazuke.dev/";

struct SpecValidator(Vec<InvalidField>);

impl SpecValidator {
    fn add_error(&mut self, field: &'static str, message: impl Into<String>) {
        self.0.push(InvalidField {
            field,
            message: message.into(),
        });
    }

    fn check(&mut self, is_valid: bool, field: &'static str, message: &str) {
        if !is_valid {
            self.add_error(field, message);
        }
    }

    fn require_field(&mut self, field: &'static str, value: Option<&str>) -> String {
        let value = value.unwrap_or_default();
        self.check(
            !value.is_empty(),
            field,
            "is missing: read the resource from the API server",
        );
        value.to_owned()
    }

    fn validate_name(&mut self, name: Option<&str>) -> String {
        let name = name.unwrap_or_default();
        let letters = name
            .bytes()
            .all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        let is_valid = (1..=40).contains(&name.len())
            && letters
            && name.starts_with(|first: char| first.is_ascii_lowercase())
            && !name.ends_with('-');
        self.check(
            is_valid,
            "metadata.name",
            "must have at most 40 lowercase letters, digits and hyphens, start with a letter \
             and not end with a hyphen",
        );
        name.to_owned()
    }

    fn validate_range(&mut self, field: &'static str, value: i32, max: u32) -> u32 {
        match u32::try_from(value) {
            Ok(number) if (1..=max).contains(&number) => number,
            Ok(_) | Err(_) => {
                self.add_error(field, format!("must be between 1 and {max}"));
                1
            }
        }
    }

    fn validate_image(&mut self, image: &str) {
        let is_valid = !image.is_empty() && !image.contains(char::is_whitespace);
        self.check(
            is_valid,
            "spec.image",
            "must be a MySQL 8.4 or 9.7 image, such as mysql:9.7",
        );
    }

    /// Checks only the UID's syntax. The operator looks up the PVCs.
    fn validate_adoption(&mut self, adopt: Option<&AdoptionSpec>) {
        let is_uid = |uid: &str| {
            let fits = |c: char| c.is_ascii_alphanumeric() || c == '-';
            (1..=63).contains(&uid.len()) && uid.chars().all(fits)
        };
        self.check(
            adopt.is_none_or(|adopt| is_uid(&adopt.cluster_uid)),
            "spec.adopt.clusterUid",
            "must match the PVC label mysql.katazuke.dev/cluster-uid",
        );
    }

    fn validate_storage(&mut self, storage: &StorageSpec) {
        let is_valid = quantity::to_nano_units(&storage.size).is_some_and(|size| size > 0);
        self.check(
            is_valid,
            "spec.storage.size",
            "must be a positive size, such as 20Gi",
        );
    }

    fn validate_config(&mut self, config: &BTreeMap<String, String>) {
        const FIELD: &str = "spec.config";
        for (key, value) in config {
            if let Some(setting) = managed_setting(key) {
                let (name, reason) = (setting.name, setting.reason);
                self.add_error(
                    FIELD,
                    format!("remove {name}: managed by Katazuke {reason}"),
                );
            } else if !is_option_name(key) {
                self.add_error(FIELD, format!("{key:?} is not a valid mysqld option name"));
            }
            // Control characters other than tab could inject a line into my.cnf.
            if value.contains(|letter: char| letter.is_control() && letter != '\t') {
                self.add_error(FIELD, format!("the value of {key:?} must be a single line"));
            }
        }
    }

    fn validate_pod_template(&mut self, template: &PodTemplate) {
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
        self.reject_reserved_labels("spec.podTemplate.labels", &template.labels);
        self.reject_reserved_keys(
            "spec.podTemplate.annotations",
            &template.annotations,
            &[RESERVED_PREFIX],
        );
    }

    fn reject_reserved_labels(&mut self, field: &'static str, labels: &BTreeMap<String, String>) {
        self.reject_reserved_keys(field, labels, &[RESERVED_PREFIX, "app.kubernetes.io/"]);
    }

    /// Rejects keys that the operator uses to select its objects.
    fn reject_reserved_keys(
        &mut self,
        field: &'static str,
        keys: &BTreeMap<String, String>,
        prefixes: &[&str],
    ) {
        for key in keys.keys() {
            if prefixes.iter().any(|prefix| key.starts_with(prefix)) {
                self.add_error(field, format!("remove {key}: its prefix is reserved"));
            }
        }
    }

    fn validate_durations(&mut self, failover: FailoverSpec, rebuild: &RebuildSpec) {
        let silence = failover.silence_seconds;
        self.validate_range("spec.failover.silenceSeconds", silence, 300);
        let (old_volume, archive) = (&rebuild.keep_old_volume_for, &rebuild.keep_archive_for);
        self.validate_duration("spec.rebuild.keepOldVolumeFor", old_volume);
        self.validate_duration("spec.rebuild.keepArchiveFor", archive);
    }

    fn validate_duration(&mut self, field: &'static str, text: &str) {
        self.check(
            parse_duration_seconds(text).is_some(),
            field,
            "must be a duration in s, m, h or d, such as 24h",
        );
    }
}

fn is_option_name(key: &str) -> bool {
    key.len() <= 128
        && key.starts_with(|first: char| first.is_ascii_alphabetic())
        && key
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.'))
}
