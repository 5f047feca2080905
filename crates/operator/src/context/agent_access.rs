//! Finds what a connection to an agent needs in the caches: its address and the cluster's CA.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;

use super::Caches;
use crate::agents::AgentAddress;
use crate::k8s::cache::ClusterKey;
use crate::k8s::ownership::{is_created_by, orphan_cluster_uid};
use crate::model::ordinal::parse_ordinal;
use crate::model::secrets::certificate_and_key;
use crate::pki::{CertificateAndKey, InstanceName};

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

/// Returns the cluster's CA. The key of a Secret that the cluster did not create is known to a
/// third party, so such a Secret is ignored.
pub(crate) fn cached_ca(caches: &Caches, key: &ClusterKey, uid: &str) -> Option<CertificateAndKey> {
    let secret = caches
        .secrets
        .get(key, &manifests::names::ca_secret(&key.name))?;
    let controller = secret
        .owner_references()
        .iter()
        .find(|owner| owner.controller == Some(true));
    let creator_uid = controller
        .map(|owner| owner.uid.as_str())
        .or_else(|| orphan_cluster_uid(&*secret))?;
    certificate_and_key(&secret).filter(|_| creator_uid == uid)
}
