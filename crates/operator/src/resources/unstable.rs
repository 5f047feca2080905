//! Which objects of one cluster are written again and again, and what is known of
//! whoever is on the other side. Only tells: whoever writes asks for room itself.

use katazuke_core::conditions::Condition;
use tokio::time::Instant;

use super::Owned;
use super::apply::PutBack;
use crate::writes::Object;

/// One object that is written too often.
pub(super) struct Fight {
    object: Object,
    put_back: Option<PutBack>,
}

impl Owned {
    /// The fights of this cluster.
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

    /// The kind of an object of this cluster.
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

/// `ReconcileUnstable`. Nothing in it ticks.
pub(super) fn condition(fights: &[Fight]) -> Condition {
    let kind = "ReconcileUnstable";
    if fights.is_empty() {
        return Condition {
            kind,
            status: Some(false),
            reason: "Stable",
            message: "no object is written again and again".to_owned(),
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
        Some(_) | None => "something".to_owned(),
    };
    let by = match put_back
        .as_ref()
        .and_then(|put_back| put_back.by.as_deref())
    {
        Some(manager) => format!(", and beside Katazuke {manager} wrote it last"),
        None => String::new(),
    };
    // What was done is recorded whatever happens.
    let less = match resource.as_str() {
        "mysqlclusters" => "",
        _ => "; Katazuke writes it less often until that ends",
    };
    format!(
        "{resource}/{name} is written again and again, since {what} in it is changed each time{by}{less}. \
         Find who changes it: \
         kubectl -n {namespace} get {resource} {name} --show-managed-fields -o yaml"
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
