//! A node: containerd, the kubelet, kube-proxy and the volume driver in separate network, mount and
//! PID namespaces. Each node mounts its own directories over the standard paths.

use std::ffi::OsString;
use std::path::Path;

use crate::host::{create_folder, write};
use crate::image::PAUSE;

use super::ClusterError;
use super::certificates::{CA, PROXY};
use super::cgroup;
use super::layout::{DNS_SERVICE_ADDRESS, Layout, NodeNumber, POD_RANGE};
use super::process::{self, NetworkNamespace, ProcessSpec, RestartPolicy};
use super::timers::Timers;
use super::up::Artifacts;

const INIT_SCRIPT: &str = include_str!("node-init.sh");
const CONTAINERD_ROOT: &str = "containerd-root";
/// While this file exists in the node's folder, its init script does not restart the kubelet.
pub(super) const SHUTDOWN_MARKER: &str = "shutting-down";
/// Has a `HOST/hosts.toml` for each registry. containerd reads it at every pull.
pub(super) const REGISTRIES: &str = "registries";

/// Writes a new node's configuration and installs its images.
pub(super) fn prepare(
    layout: &Layout,
    node: NodeNumber,
    artifacts: &Artifacts,
) -> Result<(), ClusterError> {
    let folder = layout.node(node);
    // The provisioner takes this folder for "the node exists".
    create_folder(&folder.join("volumes"))?;
    (artifacts.install_images)(&folder.join(CONTAINERD_ROOT))?;
    write(&folder.join("init.sh"), INIT_SCRIPT)?;
    write(&folder.join("network/10-local.conflist"), cni_config(node))?;
    write(&folder.join("containerd.toml"), containerd_config(&folder))?;
    write(
        &folder.join("kubelet.yaml"),
        kubelet_config(layout, node, &folder),
    )?;
    write(
        &folder.join("kube-proxy.yaml"),
        kube_proxy_config(layout, &node.name(), "0.0.0.0"),
    )
    .map_err(ClusterError::from)
}

/// Boots the node, the first time or after a crash.
pub(super) fn boot(
    layout: &Layout,
    node: NodeNumber,
    localkube: &Path,
) -> Result<(), ClusterError> {
    let name = node.name();
    let folder = layout.node(node);
    cgroup::create_for_node(&name)?;
    let variable = |name: &str, value: &Path| {
        let mut word = OsString::from(format!("{name}="));
        word.push(value);
        word
    };
    let mut command: Vec<OsString> = vec!["env".into()];
    command.extend([
        variable("NODE", Path::new(&name)),
        variable("FOLDER", &folder),
        variable("LOCALKUBE", localkube),
        variable("ADDRESS", Path::new(&node.address().to_string())),
        variable("KUBECONFIG_FILE", &layout.kubeconfig_of(&name)),
        variable("PROXY_CONFIG", &folder.join("kube-proxy.yaml")),
    ]);
    let isolation = [
        "unshare",
        "--mount",
        "--pid",
        "--uts",
        "--fork",
        "--mount-proc",
        "--kill-child",
        "bash",
    ];
    command.extend(isolation.map(OsString::from));
    command.push(folder.join("init.sh").into());
    process::start(
        layout,
        &ProcessSpec {
            name: &name,
            host: &name,
            network: NetworkNamespace::VirtualHost,
            restart_policy: RestartPolicy::Never,
            command,
        },
    )
}

/// `ptp` and not a bridge: then every packet between Pods is routed, so that
/// Services work within a node and faults can cut two Pods of one node.
fn cni_config(node: NodeNumber) -> String {
    serde_json::json!({
        "cniVersion": "1.0.0",
        "name": "local",
        "plugins": [{
            "type": "ptp",
            "ipMasq": false,
            "ipam": {
                "type": "host-local",
                "ranges": [[{"subnet": node.pod_range()}]],
                "routes": [{"dst": "0.0.0.0/0"}],
            },
        }],
    })
    .to_string()
}

fn containerd_config(folder: &Path) -> String {
    let folder = folder.display();
    format!(
        "version = 2
root = '{folder}/{CONTAINERD_ROOT}'
state = '{folder}/containerd-state'
[grpc]
  address = '/run/containerd/containerd.sock'
[plugins.'io.containerd.grpc.v1.cri']
  sandbox_image = '{PAUSE}'
  # Without CAP_SYS_RESOURCE a score cannot be lowered.
  restrict_oom_score_adj = true
  [plugins.'io.containerd.grpc.v1.cri'.registry]
    config_path = '{folder}/{REGISTRIES}'
  [plugins.'io.containerd.grpc.v1.cri'.cni]
    bin_dir = '/usr/lib/cni'
    conf_dir = '{folder}/network'
  [plugins.'io.containerd.grpc.v1.cri'.containerd]
    snapshotter = 'overlayfs'
  [plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.runc]
    runtime_type = 'io.containerd.runc.v2'
    [plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.runc.options]
      SystemdCgroup = false
"
    )
}

/// The kubelet configuration. Image GC is off because images cannot be pulled again.
fn kubelet_config(layout: &Layout, node: NodeNumber, folder: &Path) -> String {
    let name = node.name();
    let folder = folder.display();
    let certificate = |path: std::path::PathBuf| path.display().to_string();
    format!(
        "apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
failCgroupV1: false
failSwapOn: false
cgroupDriver: cgroupfs
cgroupRoot: /{name}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
volumePluginDir: {folder}/volume-plugins
authentication: {{anonymous: {{enabled: false}}, x509: {{clientCAFile: {ca}}}, webhook: {{enabled: true}}}}
authorization: {{mode: Webhook}}
tlsCertFile: {crt}
tlsPrivateKeyFile: {key}
clusterDNS: ['{DNS_SERVICE_ADDRESS}']
clusterDomain: cluster.local
resolvConf: ''
evictionHard: {{memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1%}}
imageGCHighThresholdPercent: 100
{timers}
maxPods: 250
",
        timers = Timers::from_env().kubelet_config,
        ca = certificate(layout.certificate(CA)),
        crt = certificate(layout.certificate(&name)),
        key = certificate(layout.key(&name)),
    )
}

/// kube-proxy's configuration, for nodes and for the client host.
pub(super) fn kube_proxy_config(layout: &Layout, as_node: &str, bind_address: &str) -> String {
    format!(
        "apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
bindAddress: {bind_address}
clusterCIDR: {POD_RANGE}
hostnameOverride: {as_node}
clientConnection: {{kubeconfig: {}}}
# The limit belongs to the machine, not to the namespace.
conntrack: {{maxPerCore: 0}}
",
        layout.kubeconfig_of(PROXY).display()
    )
}
