//! Resolves agent addresses from cached Pods.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;

use super::ordinal;
use super::ownership::is_ours;
use crate::agents::Address;
use crate::cache::Key;
use crate::context::Caches;
use crate::pki::InstanceName;

/// Returns the agent address of each Pod that belongs to the cluster and has an IP.
pub(super) fn addresses(caches: &Caches, key: &Key, uid: &str) -> BTreeMap<Ordinal, Address> {
    let pods = caches.pods.of(key).into_iter();
    let all = pods.filter_map(|(name, pod)| {
        let of = ordinal(&key.name, &name)?;
        Some((of, address(&pod, &name, key, uid)?))
    });
    all.collect()
}

fn address(pod: &Pod, name: &str, key: &Key, uid: &str) -> Option<Address> {
    let ip: IpAddr = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
    let names = InstanceName {
        instance: name,
        cluster: &key.name,
        namespace: &key.namespace,
    };
    is_ours(pod, uid).then(|| Address {
        pod_uid: pod.uid().unwrap_or_default(),
        socket: SocketAddr::new(ip, wire::layout::AGENT_PORT),
        server_name: names.server_name(),
    })
}
