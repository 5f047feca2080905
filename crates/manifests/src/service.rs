//! Builds Services, which route by role labels. Values that Kubernetes or a load balancer
//! allocates, such as nodePort, are left unset unless the spec has them.

use crate::labels::{self, Component, Labels};
use crate::validate::ValidatedCluster;
use crate::{names, owner, pod};
use api::{IpFamilyPolicy, ServiceTemplate, ServiceType, TrafficPolicy};
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::api::discovery::v1::EndpointPort;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use wire::layout;

/// Name of the port of MySQL in Pods and Services.
pub(crate) const PORT_MYSQL: &str = "mysql";
pub(crate) const PORT_AGENT: &str = "agent";
pub(crate) const PORT_PROBES: &str = "probes";

/// Returns the EndpointSlice port of the primary and replica Services.
pub fn endpoint_port() -> EndpointPort {
    EndpointPort {
        name: Some(PORT_MYSQL.to_owned()),
        port: Some(i32::from(layout::MYSQL_PORT)),
        protocol: Some("TCP".to_owned()),
        app_protocol: None,
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Services {
    /// Provides DNS names for all instances, ready or not.
    pub headless: Service,
    pub primary: Service,
    pub replica: Service,
}

pub fn services(cluster: &ValidatedCluster) -> Services {
    Services {
        headless: headless_service(cluster),
        primary: role_service(
            cluster,
            names::primary_service(&cluster.name),
            &cluster.primary_service,
            ServiceRouting {
                label: (labels::ROLE, labels::ROLE_PRIMARY),
                // The operator labels only a verified primary. Also waiting for readiness would
                // prolong a failover.
                publish_not_ready_addresses: Some(true),
            },
        ),
        replica: role_service(
            cluster,
            names::replica_service(&cluster.name),
            &cluster.replica_service,
            ServiceRouting {
                label: (labels::READS, "true"),
                publish_not_ready_addresses: None,
            },
        ),
    }
}

/// Makes the primary Service select an instance by its ordinal, or with `None` by the role label.
pub fn pin_primary_service(service: &mut Service, ordinal: Option<u32>) {
    let spec = service.spec.get_or_insert_default();
    let selector = spec.selector.get_or_insert_default();
    selector.retain(|key, _| key != labels::ROLE && key != labels::ORDINAL);
    let (key, value) = match ordinal {
        Some(ordinal) => (labels::ORDINAL, ordinal.to_string()),
        None => (labels::ROLE, labels::ROLE_PRIMARY.to_owned()),
    };
    selector.insert(key.to_owned(), value);
}

/// The ordinal that [`pin_primary_service`] has set.
pub fn pinned_ordinal(service: &Service) -> Option<u32> {
    let selector = service.spec.as_ref()?.selector.as_ref()?;
    if selector.contains_key(labels::ROLE) {
        return None;
    }
    selector.get(labels::ORDINAL)?.parse().ok()
}

fn headless_service(cluster: &ValidatedCluster) -> Service {
    let labels = labels::common_labels(cluster, Component::Routing);
    Service {
        metadata: owner::owned_metadata(cluster, names::headless_service(&cluster.name), labels),
        spec: Some(ServiceSpec {
            cluster_ip: Some("None".to_owned()),
            ports: Some(vec![
                port(PORT_MYSQL, layout::MYSQL_PORT),
                port(PORT_AGENT, layout::AGENT_PORT),
            ]),
            publish_not_ready_addresses: Some(true),
            selector: Some(labels::instance_selector(cluster)),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

#[derive(Clone, Copy)]
struct ServiceRouting {
    label: (&'static str, &'static str),
    publish_not_ready_addresses: Option<bool>,
}

fn role_service(
    cluster: &ValidatedCluster,
    name: String,
    template: &ServiceTemplate,
    routing: ServiceRouting,
) -> Service {
    let (key, value) = routing.label;
    let mut selector = labels::instance_selector(cluster);
    selector.insert(key.to_owned(), value.to_owned());
    let mut service = client_service(cluster, name, template, selector);
    let spec = service.spec.get_or_insert_default();
    spec.publish_not_ready_addresses = routing.publish_not_ready_addresses;
    service
}

/// Builds a Service for MySQL clients.
pub(crate) fn client_service(
    cluster: &ValidatedCluster,
    name: String,
    template: &ServiceTemplate,
    selector: Labels,
) -> Service {
    let ServiceTemplate {
        service_type,
        annotations,
        labels,
        load_balancer_source_ranges,
        load_balancer_class,
        external_traffic_policy,
        internal_traffic_policy,
        node_port,
        ip_family_policy,
    } = template;
    let labels = labels::merge(labels, labels::common_labels(cluster, Component::Routing));
    let mut metadata = owner::owned_metadata(cluster, name, labels);
    metadata.annotations = non_empty(annotations);
    Service {
        metadata,
        spec: Some(ServiceSpec {
            type_: Some(type_name(*service_type).to_owned()),
            ports: Some(vec![ServicePort {
                node_port: *node_port,
                ..port(PORT_MYSQL, layout::MYSQL_PORT)
            }]),
            load_balancer_source_ranges: pod::non_empty(load_balancer_source_ranges.clone()),
            load_balancer_class: load_balancer_class.clone(),
            external_traffic_policy: external_traffic_policy.map(policy_name),
            internal_traffic_policy: internal_traffic_policy.map(policy_name),
            ip_family_policy: ip_family_policy.map(family_policy_name),
            selector: Some(selector),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

const fn type_name(service_type: ServiceType) -> &'static str {
    match service_type {
        ServiceType::ClusterIP => "ClusterIP",
        ServiceType::NodePort => "NodePort",
        ServiceType::LoadBalancer => "LoadBalancer",
    }
}

fn policy_name(policy: TrafficPolicy) -> String {
    match policy {
        TrafficPolicy::Cluster => "Cluster".to_owned(),
        TrafficPolicy::Local => "Local".to_owned(),
    }
}

fn family_policy_name(policy: IpFamilyPolicy) -> String {
    match policy {
        IpFamilyPolicy::SingleStack => "SingleStack".to_owned(),
        IpFamilyPolicy::PreferDualStack => "PreferDualStack".to_owned(),
        IpFamilyPolicy::RequireDualStack => "RequireDualStack".to_owned(),
    }
}

pub(crate) fn non_empty(map: &Labels) -> Option<Labels> {
    (!map.is_empty()).then(|| map.clone())
}

pub(crate) fn port(name: &str, number: u16) -> ServicePort {
    ServicePort {
        name: Some(name.to_owned()),
        port: i32::from(number),
        protocol: Some("TCP".to_owned()),
        target_port: Some(IntOrString::String(name.to_owned())),
        ..ServicePort::default()
    }
}
