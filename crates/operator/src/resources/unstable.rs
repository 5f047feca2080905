//! Reports objects that are caught in an update loop with another controller. Each writer enforces
//! the rate limit itself.

use katazuke_core::conditions::Condition;
use tokio::time::Instant;

use super::Owned;
use super::apply::PutBack;
use super::conflict::last_written_by;
use crate::writes::Object;

/// An object that reached its write rate limit.
pub(super) struct Fight {
    object: Object,
    put_back: Option<PutBack>,
}

impl Owned {
    /// Returns this cluster's update loops.
    pub(super) fn fights(&self) -> Vec<Fight> {
        let writes = &self.context.metrics.writes;
        let all = writes.too_often(&self.key.namespace, Instant::now());
        let ours = all.into_iter().filter_map(|object| {
            let kind = self.kind_of(&object)?;
            let put_back = self.memory.put_back(kind, &object.name).cloned();
            Some(Fight { object, put_back })
        });
        ours.collect()
    }

    /// Returns the object's kind, or `None` if it does not belong to this cluster.
    fn kind_of(&self, object: &Object) -> Option<&'static str> {
        let (caches, key, name) = (&self.context.caches, &self.key, object.name.as_str());
        let (kind, ours) = match object.resource.as_str() {
            "mysqlclusters" => ("MySQLCluster", name == key.name),
            "pods" => ("Pod", caches.pods.get(key, name).is_some()),
            "services" => ("Service", caches.services.get(key, name).is_some()),
            "secrets" => ("Secret", caches.secrets.get(key, name).is_some()),
            "configmaps" => ("ConfigMap", caches.config_maps.get(key, name).is_some()),
            "poddisruptionbudgets" => (
                "PodDisruptionBudget",
                caches.budgets.get(key, name).is_some(),
            ),
            "persistentvolumeclaims" => (
                "PersistentVolumeClaim",
                caches.claims.get(key, name).is_some(),
            ),
            _ => return None,
        };
        ours.then_some(kind)
    }
}

/// Builds the `ReconcileUnstable` condition. It has no counts or times, which would cause a status
/// write on every pass.
pub(super) fn condition(fights: &[Fight]) -> Condition {
    let kind = "ReconcileUnstable";
    if fights.is_empty() {
        return Condition {
            kind,
            status: Some(false),
            reason: "Stable",
            message: "No object is in an update loop.".to_owned(),
        };
    }
    let sentences: Vec<String> = fights.iter().map(sentence).collect();
    Condition {
        kind,
        status: Some(true),
        reason: "WrittenTooOften",
        message: sentences.join("; "),
    }
}

fn sentence(Fight { object, put_back }: &Fight) -> String {
    let Object {
        resource,
        namespace,
        name,
    } = object;
    let what = match put_back {
        Some(put_back) if !put_back.fields.is_empty() => put_back.fields.join(", "),
        Some(_) | None => "the object".to_owned(),
    };
    let by = last_written_by(put_back.as_ref().and_then(|drift| drift.by.as_deref()));
    // Status writes are not rate limited.
    let less = match resource.as_str() {
        "mysqlclusters" => "",
        _ => " The operator is rate limiting its writes to this object.",
    };
    format!(
        "Update loop on {resource}/{name}: {what} keeps being modified.{by}{less} To find the \
         responsible controller, run: kubectl -n {namespace} get {resource} {name} \
         --show-managed-fields -o yaml"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fight_names_object_field_and_the_other_manager() {
        let fight = Fight {
            object: Object {
                resource: "services".into(),
                namespace: "db".into(),
                name: "shop-primary".into(),
            },
            put_back: Some(PutBack {
                fields: vec![".spec.selector".into()],
                by: Some("argocd".into()),
            }),
        };
        let said = condition(&[fight]);
        assert_eq!(said.status, Some(true));
        for word in ["services/shop-primary", ".spec.selector", "argocd", "-n db"] {
            assert!(said.message.contains(word), "{word}: {}", said.message);
        }
        assert_eq!(condition(&[]).status, Some(false));
    }

    #[test]
    fn condition_matches_baseline() {
        let object = Object {
            resource: "services".into(),
            namespace: "db".into(),
            name: "shop".into(),
        };
        let conditions = [
            condition(&[]),
            condition(&[Fight {
                object,
                put_back: None,
            }]),
        ];
        compat::assert_lines(
            "status/unstable.txt",
            conditions.map(|condition| format!("{} {}", condition.kind, condition.reason)),
        );
    }
}
