//! The single source of object and DNS names.

/// Pod of an instance, which is also the instance's name.
pub fn instance(cluster: &str, ordinal: u32) -> String {
    format!("{cluster}-{ordinal}")
}

/// PVC of an instance. PVCs cannot be renamed, so a rebuild uses a new generation.
pub fn volume_claim(cluster: &str, ordinal: u32, generation: u32) -> String {
    format!("data-{cluster}-{ordinal}-{generation}")
}

/// Headless Service that provides the instances' DNS names.
pub fn headless(cluster: &str) -> String {
    cluster.to_owned()
}

/// Service in front of the primary.
pub fn primary_service(cluster: &str) -> String {
    format!("{cluster}-primary")
}

/// Service in front of the replicas.
pub fn replica_service(cluster: &str) -> String {
    format!("{cluster}-replica")
}

/// Returns the cluster names that would collide with this one in a namespace, each with the Service
/// name that both need. Only Service names can collide.
pub fn rivals(cluster: &str) -> Vec<(String, String)> {
    let needed = [primary_service(cluster), replica_service(cluster)];
    let theirs = needed.into_iter().map(|name| (name.clone(), name));
    let fronts = ["-primary", "-replica"].into_iter();
    let ours = fronts.filter_map(|end| cluster.strip_suffix(end));
    let ours = ours.filter(|name| !name.is_empty());
    theirs
        .chain(ours.map(|name| (name.to_owned(), headless(cluster))))
        .collect()
}

/// ConfigMap with my.cnf.
pub fn config_map(cluster: &str) -> String {
    format!("{cluster}-config")
}

/// Secret with the certificate authority.
pub fn ca_secret(cluster: &str) -> String {
    format!("{cluster}-ca")
}

/// Secret with an instance's certificate.
pub fn tls_secret(cluster: &str, ordinal: u32) -> String {
    format!("{cluster}-tls-{ordinal}")
}

/// Secret with the application's credentials.
pub fn app_secret(cluster: &str) -> String {
    format!("{cluster}-app")
}

/// Secret with the game day client certificate. Absent unless game days are enabled.
pub fn game_day_secret(cluster: &str) -> String {
    format!("{cluster}-gameday")
}

/// PodDisruptionBudget.
pub fn disruption_budget(cluster: &str) -> String {
    cluster.to_owned()
}

/// DNS name under which the other instances reach this one.
pub fn advertised(namespace: &str, cluster: &str, ordinal: u32) -> String {
    format!(
        "{}.{}.{namespace}.svc",
        instance(cluster, ordinal),
        headless(cluster)
    )
}

/// DNS name of the Service in front of the primary.
pub fn primary_host(namespace: &str, cluster: &str) -> String {
    format!("{}.{namespace}.svc", primary_service(cluster))
}

/// Subject alternative names of an instance's certificate, including the Service names.
pub fn certificate(namespace: &str, cluster: &str, ordinal: u32) -> Vec<String> {
    let own = format!("{}.{}", instance(cluster, ordinal), headless(cluster));
    [own, primary_service(cluster), replica_service(cluster)]
        .into_iter()
        .flat_map(|host| {
            [
                host.clone(),
                format!("{host}.{namespace}"),
                format!("{host}.{namespace}.svc"),
                format!("{host}.{namespace}.svc.cluster.local"),
            ]
        })
        .chain([instance(cluster, ordinal), "localhost".to_owned()])
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// All object names of a cluster, by kind, for ordinals and generations up to 2.
    fn all(cluster: &str) -> BTreeSet<(&'static str, String)> {
        let mut all = BTreeSet::from([
            ("Service", headless(cluster)),
            ("Service", primary_service(cluster)),
            ("Service", replica_service(cluster)),
            ("ConfigMap", config_map(cluster)),
            ("Secret", ca_secret(cluster)),
            ("Secret", app_secret(cluster)),
            ("Secret", game_day_secret(cluster)),
            ("PodDisruptionBudget", disruption_budget(cluster)),
        ]);
        for ordinal in 0..3 {
            all.insert(("Secret", tls_secret(cluster, ordinal)));
            all.insert(("Pod", instance(cluster, ordinal)));
            let claims = (0..3).map(|generation| volume_claim(cluster, ordinal, generation));
            all.extend(claims.map(|claim| ("PersistentVolumeClaim", claim)));
        }
        all
    }

    #[test]
    fn two_clusters_share_no_name_but_a_service_s_and_only_with_a_rival() {
        let clusters = [
            "x",
            "x-primary",
            "x-replica",
            "x-app",
            "x-ca",
            "x-config",
            "x-gameday",
            "x-tls",
            "x-tls-0",
            "x-0",
            "x-1",
            "x-0-0",
            "x-1-primary",
            "data-x",
            "data-x-0",
            "data-x-0-0",
            "x-primary-replica",
        ];
        let mut shared = 0;
        for one in clusters {
            for other in clusters.into_iter().filter(|other| *other != one) {
                let both = all(one)
                    .intersection(&all(other))
                    .cloned()
                    .collect::<Vec<_>>();
                let rivals = rivals(one).into_iter();
                let said: Vec<_> = rivals
                    .filter(|(rival, _)| rival == other)
                    .map(|(_, service)| ("Service", service))
                    .collect();
                assert_eq!(both, said, "{one} and {other}");
                shared += both.len();
            }
        }
        // x has two collisions, x-1 and x-primary one each. All are counted in both directions.
        assert_eq!(shared, 8);
    }
}
