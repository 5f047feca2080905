//! Errors of the demo on an existing cluster.

/// Why the demo could not start or clean up.
#[derive(Debug, thiserror::Error)]
pub enum ContextError {
    #[error(transparent)]
    Unreadable(#[from] kubeconfig::ReadError),
    #[error("cannot load the kubeconfig ($KUBECONFIG or ~/.kube/config)")]
    Kubeconfig(#[from] Box<kube::config::KubeconfigError>),
    #[error("the kubeconfig has no context \"{name}\"; available contexts: [{}]", .available.join(", "))]
    UnknownContext {
        name: String,
        available: Vec<String>,
    },
    #[error(
        "missing permissions: {}. Nothing was created. Use a context with the cluster-admin role",
        .0.join(", ")
    )]
    Forbidden(Vec<String>),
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
    OtherDemo { namespace: String, command: String },
    #[error("cannot install a signal handler")]
    Signals(#[source] std::io::Error),
    #[error("cleanup is incomplete ({remaining}). If no other MySQLCluster exists, run: {command}")]
    Cleanup { remaining: String, command: String },
}
