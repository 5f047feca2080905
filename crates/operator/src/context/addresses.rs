//! Resolves agent addresses from cached Pods.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;

use super::Caches;
use crate::agents::AgentAddress;
use crate::cluster::ordinal::parse_ordinal;
use crate::k8s::cache::ClusterKey;
use crate::k8s::ownership::is_created_by;
use crate::pki::InstanceName;

/// Returns the agent address of each Pod that belongs to the cluster and has an IP.
pub(crate) fn agent_addresses(
    caches: &Caches,
    key: &ClusterKey,
    uid: &str,
) -> BTreeMap<Ordinal, AgentAddress> {
    let all = caches
        .pods
        .for_cluster(key)
        .into_iter()
        .filter_map(|(name, pod)| {
            let instance = parse_ordinal(&key.name, &name)?;
            Some((instance, agent_address(&pod, &name, key, uid)?))
        });
    all.collect()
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
