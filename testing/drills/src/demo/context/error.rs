//! Errors of the demo on an existing cluster.

/// Why the demo could not start or clean up.
#[derive(Debug, thiserror::Error)]
pub enum ContextError {
    /// The kubeconfig is missing or invalid.
    #[error("cannot load the kubeconfig ($KUBECONFIG or ~/.kube/config)")]
    Kubeconfig(#[from] Box<kube::config::KubeconfigError>),
    /// The kubeconfig has no such context.
    #[error("the kubeconfig has no context \"{name}\"; available contexts: [{}]", .available.join(", "))]
    UnknownContext {
        /// The requested context.
        name: String,
        /// The contexts in the kubeconfig.
        available: Vec<String>,
    },
    /// The user lacks these permissions.
    #[error(
        "missing permissions: {}. Nothing was created. Use a context with the cluster-admin role",
        .0.join(", ")
    )]
    Forbidden(Vec<String>),
    /// Volumes cannot be provisioned.
    #[error(
        "the cluster has no default StorageClass, so MySQL would get no volumes. Set one with: \
         kubectl annotate storageclass NAME storageclass.kubernetes.io/is-default-class=true"
    )]
    NoStorageClass,
    /// The CRD belongs to another run, whose operator watches only its own namespace.
    #[error(
        "the MySQLCluster CRD belongs to the demo in namespace {namespace}. Wait for that demo to \
         finish. If it was killed and no other MySQLCluster exists, run: {command}"
    )]
    OtherDemo {
        /// The namespace of the other run.
        namespace: String,
        /// The command that deletes its objects.
        command: String,
    },
    /// Signals cannot be handled, so Ctrl-C would skip the cleanup.
    #[error("cannot install a signal handler")]
    Signals(#[source] std::io::Error),
    /// Objects of this run remain.
    #[error("cleanup is incomplete ({remaining}). If no other MySQLCluster exists, run: {command}")]
    Cleanup {
        /// The remaining objects, or the last API error.
        remaining: String,
        /// The command that deletes them.
        command: String,
    },
}
