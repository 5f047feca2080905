//! Starts the control plane processes in one network namespace. Each can be restarted separately.
//! They are stopped with SIGKILL, because a graceful API server shutdown takes 30 s.

use std::ffi::OsString;
use std::path::Path;

use crate::host::write;

use super::ClusterError;
use super::certificates::{
    ADMIN, API_SERVER, CA, CONTROLLER_MANAGER, DNS, PROVISIONER, SCHEDULER, SERVICE_ACCOUNTS,
};
use super::layout::{
    API_ON_HOST, CONTROL_PLANE, CONTROL_PLANE_ADDRESS, Layout, POD_RANGE, SERVICE_RANGE,
};
use super::process::{self, NetworkNamespace, ProcessSpec, RestartPolicy};
use super::timers::Timers;

const ETCD_URL: &str = "http://127.0.0.1:2379";
const ETCD_PEER_URL: &str = "http://127.0.0.1:2380";
/// Also the name of the process record, like the two constants below.
pub(super) const API_SERVER_PROCESS: &str = API_SERVER;
pub(super) const ETCD_PROCESS: &str = "etcd";
pub(super) const DNS_PROCESS: &str = "coredns";

/// Logs metadata only, except for deletions, whose UID precondition tests check.
const AUDIT_POLICY: &str = "apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules: [{level: Request, verbs: [delete, deletecollection]}, {level: Metadata}]
";

/// Starts etcd, the API server and the port forwarder that makes it reachable.
pub(super) fn start_api_components(layout: &Layout, localkube: &Path) -> Result<(), ClusterError> {
    write(&layout.config("audit-policy.yaml"), AUDIT_POLICY)?;
    start_etcd(layout, localkube)?;
    start_api_server(layout, localkube)?;
    let forward = os_strings(&[
        "-listen",
        API_ON_HOST,
        "-netns",
        &format!("/run/netns/{CONTROL_PLANE}"),
        "-to",
        &format!("{CONTROL_PLANE_ADDRESS}:6443"),
    ]);
    let how = (NetworkNamespace::Machine, RestartPolicy::Never);
    start_with_options(layout, localkube, "forward", forward, how)
}

/// Starts the components that exit if the API server is not ready.
pub(super) fn start_api_clients(layout: &Layout, localkube: &Path) -> Result<(), ClusterError> {
    write(&layout.config("Corefile"), corefile(layout))?;
    let again = (NetworkNamespace::VirtualHost, RestartPolicy::Always);
    for (name, arguments) in [
        (CONTROLLER_MANAGER, controller_manager_args(layout)),
        ("kube-scheduler", scheduler_args(layout)),
        ("volume-provisioner", provisioner_args(layout)),
    ] {
        start_with_options(layout, localkube, name, arguments, again)?;
    }
    start_dns(layout, localkube)
}

pub(super) fn start_dns(layout: &Layout, localkube: &Path) -> Result<(), ClusterError> {
    let arguments = vec!["-conf".into(), layout.config("Corefile").into()];
    start(layout, localkube, DNS_PROCESS, arguments)
}

pub(super) fn start_etcd(layout: &Layout, localkube: &Path) -> Result<(), ClusterError> {
    let arguments = etcd_args(layout, ETCD_URL, ETCD_PEER_URL);
    start(layout, localkube, ETCD_PROCESS, arguments)
}

pub(super) fn start_api_server(layout: &Layout, localkube: &Path) -> Result<(), ClusterError> {
    start(
        layout,
        localkube,
        API_SERVER_PROCESS,
        api_server_args(layout),
    )
}

fn start(
    layout: &Layout,
    localkube: &Path,
    name: &str,
    arguments: Vec<OsString>,
) -> Result<(), ClusterError> {
    let how = (NetworkNamespace::VirtualHost, RestartPolicy::Never);
    start_with_options(layout, localkube, name, arguments, how)
}

fn start_with_options(
    layout: &Layout,
    localkube: &Path,
    name: &str,
    arguments: Vec<OsString>,
    (network, restart_policy): (NetworkNamespace, RestartPolicy),
) -> Result<(), ClusterError> {
    let mut command = vec![localkube.into(), name.into()];
    command.extend(arguments);
    process::start(
        layout,
        &ProcessSpec {
            name,
            host: CONTROL_PLANE,
            network,
            restart_policy,
            command,
        },
    )
}

fn os_strings(words: &[&str]) -> Vec<OsString> {
    words.iter().map(OsString::from).collect()
}

pub(super) fn flag(name: &str, value: impl AsRef<Path>) -> OsString {
    let mut flag = OsString::from(format!("--{name}="));
    flag.push(value.as_ref());
    flag
}

pub(super) fn etcd_args(layout: &Layout, client_url: &str, peer_url: &str) -> Vec<OsString> {
    vec![
        flag("data-dir", layout.control_plane().join("etcd")),
        flag("listen-client-urls", client_url),
        flag("advertise-client-urls", client_url),
        flag("listen-peer-urls", peer_url),
        flag("log-level", "warn"),
        // The control plane's disk never loses power here.
        "--unsafe-no-fsync".into(),
    ]
}

/// The flags for storage, authentication and authorization.
pub(super) fn common_api_server_args(layout: &Layout, etcd_url: &str) -> Vec<OsString> {
    vec![
        flag("etcd-servers", etcd_url),
        flag("client-ca-file", layout.certificate(CA)),
        flag("tls-cert-file", layout.certificate(API_SERVER)),
        flag("tls-private-key-file", layout.key(API_SERVER)),
        flag(
            "service-account-key-file",
            layout.certificate(SERVICE_ACCOUNTS),
        ),
        flag(
            "service-account-signing-key-file",
            layout.key(SERVICE_ACCOUNTS),
        ),
        flag("service-account-issuer", "https://kubernetes.default.svc"),
        flag("service-cluster-ip-range", SERVICE_RANGE),
        flag("authorization-mode", "Node,RBAC"),
        flag("enable-admission-plugins", "NodeRestriction"),
    ]
}

fn api_server_args(layout: &Layout) -> Vec<OsString> {
    let mut arguments = common_api_server_args(layout, ETCD_URL);
    arguments.extend([
        flag("advertise-address", CONTROL_PLANE_ADDRESS.to_string()),
        // Tests use this API, which is off by default in 1.34, in place of mutating webhooks.
        // With this gate, 1.32 becomes ready only if it serves the alpha version.
        flag("feature-gates", "MutatingAdmissionPolicy=true"),
        flag(
            "runtime-config",
            "admissionregistration.k8s.io/v1beta1=true,admissionregistration.k8s.io/v1alpha1=true",
        ),
        "--allow-privileged".into(),
        // There is no kube-proxy beside the API server: it dials Pods, not Services.
        flag("enable-aggregator-routing", "true"),
        flag("kubelet-preferred-address-types", "InternalIP"),
        flag("kubelet-client-certificate", layout.certificate(ADMIN)),
        flag("kubelet-client-key", layout.key(ADMIN)),
        flag("audit-policy-file", layout.config("audit-policy.yaml")),
        flag("audit-log-path", layout.audit_log()),
        flag("audit-log-format", "json"),
        // Megabytes; a test that counts writes must not meet a rotated log.
        flag("audit-log-maxsize", "4096"),
    ]);
    arguments.extend(os_strings(Timers::from_env().api_server_flags));
    arguments
}

fn controller_manager_args(layout: &Layout) -> Vec<OsString> {
    let mut arguments = vec![
        flag("kubeconfig", layout.kubeconfig_of(CONTROLLER_MANAGER)),
        flag(
            "service-account-private-key-file",
            layout.key(SERVICE_ACCOUNTS),
        ),
        flag("root-ca-file", layout.certificate(CA)),
        flag("cluster-signing-cert-file", layout.certificate(CA)),
        flag("cluster-signing-key-file", layout.key(CA)),
        flag("cluster-cidr", POD_RANGE),
        flag("leader-elect", "false"),
        flag("kube-api-qps", "200"),
        flag("kube-api-burst", "400"),
    ];
    arguments.extend(os_strings(Timers::from_env().controller_manager_flags));
    arguments
}

fn scheduler_args(layout: &Layout) -> Vec<OsString> {
    vec![
        flag("kubeconfig", layout.kubeconfig_of(SCHEDULER)),
        flag("leader-elect", "false"),
    ]
}

fn provisioner_args(layout: &Layout) -> Vec<OsString> {
    vec![
        flag("kubeconfig", layout.kubeconfig_of(PROVISIONER)),
        flag("nodes", layout.nodes()),
    ]
}

/// The CoreDNS configuration. Records are cached for 30 seconds, as in most clusters.
fn corefile(layout: &Layout) -> String {
    format!(
        ".:53 {{
    errors
    health {CONTROL_PLANE_ADDRESS}:8080
    ready {CONTROL_PLANE_ADDRESS}:8181
    kubernetes cluster.local in-addr.arpa {{
        kubeconfig {}
        pods insecure
        ttl 30
    }}
    prometheus {CONTROL_PLANE_ADDRESS}:9153
    cache 30
    loadbalance
}}
",
        layout.kubeconfig_of(DNS).display()
    )
}
