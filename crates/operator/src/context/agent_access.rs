//! Finds what a connection to an agent needs in the caches: its address and the cluster's CA.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;

use super::Caches;
use crate::agents::AgentAddress;
use crate::k8s::cache::ClusterKey;
use crate::k8s::ownership::{is_created_by, is_trusted};
use crate::model::cluster_ca::ClusterCa;
use crate::model::ordinal::parse_ordinal;
use crate::pki::InstanceName;

/// Returns the agent address of each Pod that belongs to the cluster and has an IP.
pub(crate) fn agent_addresses(
    caches: &Caches,
    key: &ClusterKey,
    uid: &str,
) -> BTreeMap<Ordinal, AgentAddress> {
    let pods = caches.pods.for_cluster(key).into_iter();
    pods.filter_map(|(name, pod)| {
        let instance = parse_ordinal(&key.name, &name)?;
        Some((instance, agent_address(&pod, &name, key, uid)?))
    })
    .collect()
}

/// Returns `None` if the Pod has no IP or belongs to another cluster.
pub(crate) fn agent_address(
    pod: &Pod,
    name: &str,
    key: &ClusterKey,
    uid: &str,
) -> Option<AgentAddress> {
    let ip: IpAddr = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
    let names = InstanceName {
        instance: name,
        cluster: &key.name,
        namespace: &key.namespace,
    };
    is_created_by(pod, uid).then(|| AgentAddress {
        pod_uid: pod.uid().unwrap_or_default(),
        socket: SocketAddr::new(ip, wire::layout::AGENT_PORT),
        server_name: names.server_name(),
    })
}

/// Returns the cluster's CA, unless its Secret is not trusted.
pub(crate) fn cached_ca(caches: &Caches, key: &ClusterKey, uid: &str) -> Option<ClusterCa> {
    let name = manifests::names::ca_secret(&key.name);
    let secret = caches.secrets.get(key, &name)?;
    ClusterCa::from_secret(&secret).filter(|_| is_trusted(&*secret, &[uid]))
}
