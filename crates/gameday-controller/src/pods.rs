//! The few fields of a Pod that game days need. The parser of a whole Pod is slow to compile.

use k8s_openapi::api::core::v1::Pod;
use kube::api::ObjectMeta;
use serde::Deserialize;

#[derive(Debug, Clone, Deserialize, kube::Resource)]
#[resource(inherit = Pod)]
pub(crate) struct PodSummary {
    pub(crate) metadata: ObjectMeta,
    pub(crate) status: Option<PodAddress>,
}

#[derive(Debug, Clone, Deserialize)]
pub(crate) struct PodAddress {
    #[serde(rename = "podIP")]
    pub(crate) pod_ip: Option<String>,
}
