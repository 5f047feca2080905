//! Selects where the local cluster's Kubernetes, etcd and CoreDNS come from.

use std::path::PathBuf;

use super::{HostError, Progress, conda_environment, has_micromamba};

/// The environment variable that selects the version.
pub const KUBERNETES_VARIABLE: &str = "KATAZUKE_KUBERNETES";
/// Its value for the oldest version that Katazuke supports.
pub const OLDEST_KUBERNETES: &str = "1.32";
/// If this environment variable is set, the local cluster keeps the default timers of Kubernetes.
pub const DEFAULT_TIMERS_VARIABLE: &str = "KATAZUKE_DEFAULT_TIMERS";

/// The conda-forge packages. `kubernetes-server` includes the kubelet and kube-proxy.
pub(super) const DEFAULT_PACKAGES: [&str; 4] = [
    "kubernetes-server=1.34.3",
    "kubernetes-client=1.34.3",
    "etcd=3.4.16",
    "coredns=1.8.4",
];
const OLDEST_PACKAGES: [&str; 4] = [
    "kubernetes-server=1.32.3",
    "kubernetes-client=1.32.3",
    "etcd=3.4.16",
    "coredns=1.8.4",
];

/// Installs the selected Kubernetes, etcd and CoreDNS from conda-forge, and returns the directory
/// of their programs. Returns `None` if they are compiled instead.
pub fn prebuilt_kubernetes(progress: &Progress) -> Result<Option<PathBuf>, HostError> {
    let KubernetesSource::Prebuilt(packages) = KubernetesSource::detect()? else {
        return Ok(None);
    };
    let prefix = conda_environment("kubernetes", packages, progress)?;
    Ok(Some(prefix.join("bin")))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KubernetesSource {
    /// These packages of conda-forge.
    Prebuilt(&'static [&'static str]),
    /// The versions in go.mod.
    Compiled,
}

impl KubernetesSource {
    /// Follows `KATAZUKE_KUBERNETES`; the default is prebuilt if micromamba is installed.
    pub(super) fn detect() -> Result<Self, HostError> {
        let setting = std::env::var_os(KUBERNETES_VARIABLE).unwrap_or_default();
        Self::select(&setting.to_string_lossy(), has_micromamba())
    }

    fn select(setting: &str, has_micromamba: bool) -> Result<Self, HostError> {
        match setting {
            "" | "1.34" | "prebuilt" if has_micromamba => Ok(Self::Prebuilt(&DEFAULT_PACKAGES)),
            OLDEST_KUBERNETES if has_micromamba => Ok(Self::Prebuilt(&OLDEST_PACKAGES)),
            "" | "source" => Ok(Self::Compiled),
            "1.34" | "prebuilt" | OLDEST_KUBERNETES => Err(HostError::NoMicromamba {
                needed_for: "this value of KATAZUKE_KUBERNETES",
            }),
            other => Err(HostError::KubernetesSource {
                value: other.to_owned(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::KubernetesSource::{self, Compiled, Prebuilt};
    use super::{DEFAULT_PACKAGES, OLDEST_PACKAGES};

    #[test]
    fn selects_by_setting_then_by_micromamba() {
        for (setting, micromamba, expected) in [
            ("", true, Prebuilt(&DEFAULT_PACKAGES)),
            ("", false, Compiled),
            ("prebuilt", true, Prebuilt(&DEFAULT_PACKAGES)),
            ("1.32", true, Prebuilt(&OLDEST_PACKAGES)),
            ("source", true, Compiled),
            ("source", false, Compiled),
        ] {
            let selected = KubernetesSource::select(setting, micromamba).unwrap();
            assert_eq!(selected, expected, "{setting:?}, micromamba: {micromamba}");
        }
    }

    #[test]
    fn rejects_unusable_settings() {
        let error = |setting| {
            KubernetesSource::select(setting, false)
                .unwrap_err()
                .to_string()
        };
        assert!(error("prebuilt").contains("micromamba is not in PATH"));
        assert!(error("1.20").contains("KATAZUKE_KUBERNETES is `1.20`"));
    }
}
