//! Loads a kubeconfig with kubectl's rules.
//!
//! The loader of `kube` fails for a missing file in `KUBECONFIG` and an empty entry in `NO_PROXY`.
//! It also compares `NO_PROXY` with the address of the proxy instead of the API server, and proxies
//! loopback addresses.

mod files;
mod proxy;

use kube::Config;
use kube::config::{AuthInfo, Cluster, Context, ExecAuthCluster, Kubeconfig, KubeconfigError};

pub use files::{ReadError, paths, read};

/// The client configuration for `context`, or for the file's current context.
pub fn load(file: &Kubeconfig, context: Option<&str>) -> Result<Config, KubeconfigError> {
    let (context, cluster, mut user) = select(file, context)?;
    // This conversion also reads and decodes the CA certificates.
    let resolved = ExecAuthCluster::try_from(&cluster)?;
    let server = cluster.server.ok_or(KubeconfigError::MissingClusterUrl)?;
    let mut config = Config::new(server.parse().map_err(KubeconfigError::ParseClusterUrl)?);
    let authorities = resolved.certificate_authority_data.as_deref();
    config.root_cert = authorities.map(certificates).transpose()?;
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or(false);
    config.tls_server_name = cluster.tls_server_name;
    config.proxy_url = proxy::select(&config.cluster_url, cluster.proxy_url)?;
    if let Some(namespace) = context.namespace.filter(|it| !it.is_empty()) {
        config.default_namespace = namespace;
    }
    if let Some(exec) = user.exec.as_mut().filter(|it| it.provide_cluster_info) {
        exec.cluster = Some(resolved);
    }
    trim_token_file(&mut user);
    config.auth_info = user;
    Ok(config)
}

/// A context whose user is missing is anonymous.
fn select(
    file: &Kubeconfig,
    name: Option<&str>,
) -> Result<(Context, Cluster, AuthInfo), KubeconfigError> {
    let name = name.or(file.current_context.as_deref());
    let name = name.ok_or(KubeconfigError::CurrentContextNotSet)?;
    let context = file.contexts.iter().find(|it| it.name == name);
    let context = context
        .and_then(|it| it.context.clone())
        .ok_or_else(|| KubeconfigError::LoadContext(name.to_owned()))?;
    let cluster = file.clusters.iter().find(|it| it.name == context.cluster);
    let cluster = cluster
        .and_then(|it| it.cluster.clone())
        .ok_or_else(|| KubeconfigError::LoadClusterOfContext(context.cluster.clone()))?;
    let mut users = file.auth_infos.iter();
    let user = users.find(|it| Some(&it.name) == context.user.as_ref());
    let user = user.and_then(|it| it.auth_info.clone());
    Ok((context, cluster, user.unwrap_or_default()))
}

/// `kube` rejects a token file with a final newline, so such a token is passed inline. Other files
/// are left to `kube`, which reloads them and reports those that it cannot read.
fn trim_token_file(user: &mut AuthInfo) {
    if user.token.is_none()
        && let Some(Ok(text)) = user.token_file.as_ref().map(std::fs::read_to_string)
        && text.trim() != text
    {
        user.token = Some(text.trim().into());
    }
}

fn certificates(text: &[u8]) -> Result<Vec<Vec<u8>>, KubeconfigError> {
    let blocks = pem::parse_many(text).map_err(KubeconfigError::ParseCertificates)?;
    let certificates = blocks.into_iter().filter(|it| it.tag() == "CERTIFICATE");
    Ok(certificates.map(pem::Pem::into_contents).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loads_the_settings_of_the_selected_context() {
        // The CA data is one PEM certificate with the content "ca".
        let file = Kubeconfig::from_yaml(
            r"
current-context: other
contexts:
- {name: other, context: {cluster: absent}}
- {name: full, context: {cluster: full, user: full, namespace: db}}
- {name: bare, context: {cluster: bare, user: absent, namespace: ''}}
clusters:
- {name: bare, cluster: {server: 'https://localhost', insecure-skip-tls-verify: true}}
- name: full
  cluster:
    server: https://api.example
    tls-server-name: kubernetes
    proxy-url: proxy.example
    certificate-authority-data: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tClkyRT0KLS0tLS1FTkQgQ0VSVElGSUNBVEUtLS0tLQo=
users:
- {name: full, user: {exec: {command: login, provideClusterInfo: true}}}
",
        )
        .unwrap();
        let full = load(&file, Some("full")).unwrap();
        assert_eq!(full.cluster_url, "https://api.example");
        assert_eq!(full.default_namespace, "db");
        assert_eq!(full.root_cert, Some(vec![b"ca".to_vec()]));
        assert!(!full.accept_invalid_certs);
        assert_eq!(full.tls_server_name.unwrap(), "kubernetes");
        assert_eq!(full.proxy_url.unwrap(), "http://proxy.example");
        let for_plugin = full.auth_info.exec.unwrap().cluster.unwrap();
        assert_eq!(for_plugin.server.unwrap(), "https://api.example");

        let bare = load(&file, Some("bare")).unwrap();
        assert_eq!(bare.default_namespace, "default");
        assert!(bare.accept_invalid_certs && bare.auth_info.exec.is_none());

        let error = load(&file, None).unwrap_err();
        assert!(matches!(error, KubeconfigError::LoadClusterOfContext(name) if name == "absent"));
    }
}
