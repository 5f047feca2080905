//! Validates additions to the Pod and to the server certificate. The API server checks the rest of
//! a Pod, in a dry run before the rolling restart.

use std::net::IpAddr;

use api::{PodTemplate, TlsSpec};
use wire::layout;

use super::{SpecValidator, is_object_name};
use crate::pod::{AGENT_CONTAINER, MYSQLD_CONTAINER};

const RESERVED_VOLUMES: [&str; 6] = ["data", "run", "bin", "config", "tls", "app"];
/// Mounting at or below these would hide Katazuke's files, or move data off the PVC.
const RESERVED_PATHS: [&str; 6] = [
    layout::TMP_DIR,
    layout::VOLUME,
    layout::RUN_DIR,
    layout::BIN_DIR,
    "/etc/katazuke",
    layout::ETC_HOSTS,
];

impl SpecValidator {
    pub(super) fn validate_customization(&mut self, template: &PodTemplate) {
        if let Some(error) = &template.parse_error {
            self.add_error("spec.podTemplate", format!("correct {error}"));
        }
        for (field, containers) in [
            ("spec.podTemplate.sidecars", &template.sidecars),
            ("spec.podTemplate.initContainers", &template.init_containers),
        ] {
            for name in containers.iter().map(|container| container.name.as_str()) {
                if [MYSQLD_CONTAINER, AGENT_CONTAINER].contains(&name) {
                    self.add_error(field, format!("rename {name}: Katazuke uses that name"));
                }
            }
        }
        for name in template.volumes.iter().map(|volume| volume.name.as_str()) {
            if RESERVED_VOLUMES.contains(&name) {
                let message = format!("rename {name}: Katazuke uses that name");
                self.add_error("spec.podTemplate.volumes", message);
            }
        }
        // The agent keeps the Pod's copy of my.cnf there.
        let mut tmp = template
            .volumes
            .iter()
            .filter(|volume| volume.name == "tmp");
        self.check(
            tmp.all(|volume| volume.empty_dir.is_some() || volume.ephemeral.is_some()),
            "spec.podTemplate.volumes",
            "tmp must be an emptyDir or ephemeral volume, so that it is deleted with its Pod",
        );
        for path in template.volume_mounts.iter().map(|it| &it.mount_path) {
            let absolute = std::path::Path::new("/").join(path);
            if let Some(reserved) = RESERVED_PATHS.iter().find(|it| absolute.starts_with(it)) {
                let message = format!("choose a path other than {path}: Katazuke uses {reserved}");
                self.add_error("spec.podTemplate.volumeMounts", message);
            }
        }
        let grace_period = template.termination_grace_period_seconds;
        self.check(
            grace_period.is_none_or(|seconds| (40..=86_400).contains(&seconds)),
            "spec.podTemplate.terminationGracePeriodSeconds",
            "must be between 40 and 86400 seconds",
        );
    }

    /// Returns the settings with IP addresses in canonical form, as certificates report them.
    pub(super) fn validate_tls(&mut self, mut tls: TlsSpec) -> TlsSpec {
        self.check(
            tls.dns_names.iter().all(|name| is_dns_name(name)),
            "spec.tls.dnsNames",
            "must be lowercase DNS names, such as db.example.com",
        );
        for address in &mut tls.ip_addresses {
            if let Ok(parsed) = address.parse::<IpAddr>() {
                *address = parsed.to_string();
            } else {
                let message = format!("{address:?} is not an IP address, such as 192.0.2.10");
                self.add_error("spec.tls.ipAddresses", message);
            }
        }
        if let Some(name) = &tls.secret_name {
            self.check(
                is_object_name(name),
                "spec.tls.secretName",
                "must be the name of a Secret in the same namespace",
            );
            self.check(
                tls.dns_names.is_empty() && tls.ip_addresses.is_empty(),
                "spec.tls",
                "dnsNames and ipAddresses have no effect with secretName; put them in your \
                 certificate",
            );
        }
        tls
    }
}

fn is_dns_name(name: &str) -> bool {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    let mut labels = name.strip_prefix("*.").unwrap_or(name).split('.');
    labels.all(|label| !label.is_empty() && label.bytes().all(is_allowed))
}
