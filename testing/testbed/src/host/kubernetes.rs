//! Selects where the local cluster's Kubernetes, etcd and CoreDNS come from.

use super::{HostError, has_micromamba};

/// The conda-forge packages. `kubernetes-server` includes the kubelet and kube-proxy.
pub(super) const PREBUILT_PACKAGES: [&str; 4] = [
    "kubernetes-server=1.34.3",
    "kubernetes-client=1.34.3",
    "etcd=3.4.16",
    "coredns=1.8.4",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KubernetesSource {
    /// [`PREBUILT_PACKAGES`].
    Prebuilt,
    /// The versions in go.mod.
    Compiled,
}

impl KubernetesSource {
    /// Follows `KATAZUKE_KUBERNETES`; the default is prebuilt if micromamba is installed.
    pub(super) fn detect() -> Result<Self, HostError> {
        let setting = std::env::var_os("KATAZUKE_KUBERNETES").unwrap_or_default();
        Self::select(&setting.to_string_lossy(), has_micromamba())
    }

    fn select(setting: &str, has_micromamba: bool) -> Result<Self, HostError> {
        match setting {
            "" | "prebuilt" if has_micromamba => Ok(Self::Prebuilt),
            "" | "source" => Ok(Self::Compiled),
            "prebuilt" => Err(HostError::NoMicromamba {
                needed_for: "KATAZUKE_KUBERNETES=prebuilt",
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

    #[test]
    fn selects_by_setting_then_by_micromamba() {
        for (setting, micromamba, expected) in [
            ("", true, Prebuilt),
            ("", false, Compiled),
            ("prebuilt", true, Prebuilt),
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
        assert!(error("1.34").contains("KATAZUKE_KUBERNETES is `1.34`"));
    }
}
