//! The operator's flags that describe the Kubernetes cluster, and their defaults.

use clap::builder::BoolishValueParser;
use manifests::Platform;

const RESOLVER_CONFIG: &str = "/etc/resolv.conf";

/// Platform arguments of `katazuke operator`. They affect new Pods and certificates.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct PlatformOptions {
    /// Comma-separated architectures of the operator image, such as amd64,arm64. Pods run only on
    /// such nodes. Defaults to this program's architecture.
    #[arg(long, env = "KATAZUKE_IMAGE_ARCHITECTURES", value_delimiter = ',')]
    pub image_architectures: Vec<String>,
    /// Leave user and group IDs of Pods unset, so that the platform assigns them, as OpenShift does.
    #[arg(long, env = "KATAZUKE_PLATFORM_ASSIGNED_IDS", value_parser = BoolishValueParser::new())]
    pub platform_assigned_ids: bool,
    /// DNS domain of Services, for certificates. Defaults to the one in /etc/resolv.conf.
    #[arg(long, env = "KATAZUKE_CLUSTER_DOMAIN")]
    pub cluster_domain: Option<String>,
}

impl PlatformOptions {
    /// Fills in the defaults. An empty value counts as unset.
    pub(crate) fn resolve(&self) -> Platform {
        let mut architectures = self.image_architectures.clone();
        architectures.retain(|name| !name.is_empty());
        if architectures.is_empty() {
            architectures.push(own_architecture().to_owned());
        }
        let domain = self
            .cluster_domain
            .clone()
            .filter(|it| !it.is_empty())
            .or_else(|| search_domain(&std::fs::read_to_string(RESOLVER_CONFIG).ok()?));
        Platform {
            architectures,
            assigns_ids: self.platform_assigned_ids,
            cluster_domain: domain.map(|domain| domain.trim_matches('.').to_ascii_lowercase()),
        }
    }
}

/// Kubernetes uses Go's names.
fn own_architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// The kubelet puts `svc.<domain>` in every Pod's search list.
fn search_domain(resolver_config: &str) -> Option<String> {
    let lists = resolver_config
        .lines()
        .filter_map(|line| line.strip_prefix("search"));
    let domains: Vec<&str> = lists.flat_map(str::split_whitespace).collect();
    // The first entry starts with the namespace, which may itself be named svc.
    let found = domains
        .iter()
        .skip(1)
        .find_map(|it| it.strip_prefix("svc."));
    found.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_cluster_domain_in_the_search_list() {
        for namespace in ["db", "svc"] {
            let config = format!(
                "nameserver 10.96.0.10\nsearch {namespace}.svc.corp.example svc.corp.example corp.example\n"
            );
            assert_eq!(search_domain(&config).as_deref(), Some("corp.example"));
        }
        assert_eq!(search_domain("search corp.example\n"), None);
    }

    #[test]
    fn empty_architecture_list_means_the_own_one() {
        let options = PlatformOptions {
            image_architectures: vec![String::new()],
            ..PlatformOptions::default()
        };
        assert_eq!(options.resolve().architectures, [own_architecture()]);
    }
}
