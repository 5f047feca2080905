//! Builds the CRDs from the Rust types, the CEL validation rules and the size limits.

use crate::game_day::{GameDay, GameDayRun};
use crate::rules::{self, BOUNDS, Bound, Rule};
use crate::spec::MySQLCluster;
use crate::{Phase, game_day_rules};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSON, JSONSchemaProps, JSONSchemaPropsOrArray, JSONSchemaPropsOrBool,
    ValidationRule,
};
use kube::CustomResourceExt;
use serde_json::{Value, json};

/// Returns the [`MySQLCluster`] CRD as installed.
///
/// Use this instead of `MySQLCluster::crd()`, which has no validation rules.
pub fn crd() -> CustomResourceDefinition {
    let unseen = json!({
        "observedGeneration": 0,
        "situation": "Unseen",
        "why": UNSEEN,
        "conditions": [never_judged(UNSEEN)],
    });
    define(MySQLCluster::crd(), BOUNDS, &rules::all(), &unseen)
}

/// Returns the optional [`GameDay`] and [`GameDayRun`] CRDs.
pub fn game_day_crds() -> [CustomResourceDefinition; 2] {
    let bounds = game_day_rules::BOUNDS;
    let game_day = json!({
        "observedGeneration": 0,
        "why": NO_CONTROLLER,
        "conditions": [never_judged(NO_CONTROLLER)],
    });
    let run = json!({"phase": Phase::Unseen, "why": NO_CONTROLLER});
    [
        define(
            GameDay::crd(),
            &[bounds, game_day_rules::BOUNDS_OF_DAYS].concat(),
            &game_day_rules::of_days(),
            &game_day,
        ),
        define(GameDayRun::crd(), bounds, &game_day_rules::of_runs(), &run),
    ]
}

/// Adds size limits, validation rules and a default status to a derived CRD.
fn define(
    mut crd: CustomResourceDefinition,
    bounds: &[Bound],
    rules: &[Rule],
    unseen: &Value,
) -> CustomResourceDefinition {
    let schemas = crd
        .spec
        .versions
        .iter_mut()
        .filter_map(|version| version.schema.as_mut());
    for schema in schemas.filter_map(|schema| schema.open_api_v3_schema.as_mut()) {
        every(schema, &tidy);
        for bound in bounds {
            limit(schema, bound);
        }
        for rule in rules {
            add(schema, rule);
        }
        say_unseen(schema, unseen);
    }
    crd
}

/// Sets the status that a resource has before its first reconciliation. kstatus, and therefore
/// GitOps tools, treat a missing status as success (sigs.k8s.io/cli-utils, pkg/kstatus/README.md).
fn say_unseen(schema: &mut JSONSchemaProps, unseen: &Value) {
    let status = schema
        .properties
        .as_mut()
        .and_then(|properties| properties.get_mut("status"));
    if let Some(status) = status {
        status.default = Some(JSON(unseen.clone()));
    }
}

fn never_judged(why: &str) -> Value {
    json!({
        "type": "Ready",
        "status": "Unknown",
        "reason": "Unseen",
        "message": why,
        "lastTransitionTime": "1970-01-01T00:00:00Z",
    })
}

const UNSEEN: &str = "The operator has not reconciled this resource yet. If this persists, check that it is \
     running and watches this namespace: kubectl get deployments,pods --all-namespaces -l \
     app.kubernetes.io/name=katazuke";

const NO_CONTROLLER: &str = "The game day controller has not reconciled this resource yet. If this persists, check that \
     it is running: kubectl get deployments,pods --all-namespaces -l \
     app.kubernetes.io/component=gameday";

/// Clears `nullable`, so that the API server prunes and defaults nulls before it evaluates rules,
/// and replaces integer formats that Kubernetes does not support.
fn tidy(schema: &mut JSONSchemaProps) {
    schema.nullable = None;
    schema.format = match schema.format.take().as_deref() {
        Some("uint8" | "uint16" | "uint32" | "uint64" | "uint") => Some("int64".to_owned()),
        Some(other) => Some(other.to_owned()),
        None => None,
    };
}

fn every(schema: &mut JSONSchemaProps, edit: &impl Fn(&mut JSONSchemaProps)) {
    edit(schema);
    for child in schema
        .properties
        .iter_mut()
        .flat_map(|properties| properties.values_mut())
    {
        every(child, edit);
    }
    match &mut schema.items {
        Some(JSONSchemaPropsOrArray::Schema(child)) => every(child, edit),
        Some(JSONSchemaPropsOrArray::Schemas(children)) => {
            for child in children {
                every(child, edit);
            }
        }
        None => {}
    }
    match &mut schema.additional_properties {
        Some(JSONSchemaPropsOrBool::Schema(child)) => every(child, edit),
        Some(JSONSchemaPropsOrBool::Bool(_)) | None => {}
    }
}

/// Returns the schema at a path such as `spec.config.*`, where `*` selects map values or list
/// items. A test checks that every path used by a rule exists.
fn at<'s>(schema: &'s mut JSONSchemaProps, place: &str) -> Option<&'s mut JSONSchemaProps> {
    place
        .split('.')
        .filter(|step| !step.is_empty())
        .try_fold(schema, |schema, step| {
            if step != "*" {
                return schema.properties.as_mut()?.get_mut(step);
            }
            if let Some(JSONSchemaPropsOrArray::Schema(items)) = &mut schema.items {
                return Some(items.as_mut());
            }
            match schema.additional_properties.as_mut()? {
                JSONSchemaPropsOrBool::Schema(values) => Some(values.as_mut()),
                JSONSchemaPropsOrBool::Bool(_) => None,
            }
        })
}

fn limit(schema: &mut JSONSchemaProps, bound: &Bound) {
    match *bound {
        Bound::Properties(place, most) => {
            if let Some(schema) = at(schema, place) {
                schema.max_properties = Some(most);
            }
        }
        Bound::Length(place, most) => {
            if let Some(schema) = at(schema, place) {
                schema.max_length = Some(most);
            }
        }
        Bound::Items(place, most) => {
            if let Some(schema) = at(schema, place) {
                schema.max_items = Some(most);
            }
        }
    }
}

fn add(schema: &mut JSONSchemaProps, rule: &Rule) {
    let Rule {
        at: place,
        cel,
        message,
    } = rule;
    if let Some(schema) = at(schema, place) {
        schema
            .x_kubernetes_validations
            .get_or_insert_default()
            .push(ValidationRule {
                rule: cel.clone(),
                message: Some(message.clone()),
                ..ValidationRule::default()
            });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schema(crd: &CustomResourceDefinition) -> JSONSchemaProps {
        let version = crd.spec.versions[0].clone();
        version.schema.unwrap().open_api_v3_schema.unwrap()
    }

    /// Each schema with its expected rules and size limits.
    fn all() -> Vec<(JSONSchemaProps, Vec<Rule>, Vec<Bound>)> {
        let [day, run] = game_day_crds();
        let bounds = game_day_rules::BOUNDS.to_vec();
        let of_days = [game_day_rules::BOUNDS, game_day_rules::BOUNDS_OF_DAYS].concat();
        vec![
            (schema(&crd()), rules::all(), BOUNDS.to_vec()),
            (schema(&day), game_day_rules::of_days(), of_days),
            (schema(&run), game_day_rules::of_runs(), bounds),
        ]
    }

    #[test]
    fn every_rule_and_bound_has_its_place() {
        for (mut schema, rules, bounds) in all() {
            for rule in rules {
                let at = at(&mut schema, rule.at).expect(rule.at);
                assert!(at.x_kubernetes_validations.is_some(), "{}", rule.at);
            }
            for bound in bounds {
                let (Bound::Properties(place, _)
                | Bound::Length(place, _)
                | Bound::Items(place, _)) = bound;
                assert!(at(&mut schema, place).is_some(), "{place}");
            }
        }
    }

    #[test]
    fn every_property_is_described() {
        fn walk(schema: &JSONSchemaProps, path: &str, missing: &mut Vec<String>) {
            for (name, child) in schema.properties.iter().flatten() {
                let path = format!("{path}.{name}");
                let described = child
                    .description
                    .as_ref()
                    .is_some_and(|text| text.len() > 8);
                if !described && path != ".spec" && path != ".status" {
                    missing.push(path.clone());
                }
                walk(child, &path, missing);
            }
            if let Some(JSONSchemaPropsOrArray::Schema(items)) = &schema.items {
                walk(items, &format!("{path}[]"), missing);
            }
            if let Some(JSONSchemaPropsOrBool::Schema(values)) = &schema.additional_properties {
                walk(values, &format!("{path}{{}}"), missing);
            }
        }
        let mut missing = Vec::new();
        for (schema, _, _) in all() {
            walk(&schema, "", &mut missing);
        }
        assert_eq!(missing, Vec::<String>::new());
    }

    #[test]
    fn nothing_is_nullable_and_every_format_is_known_to_kubernetes() {
        for (mut schema, _, _) in all() {
            every(&mut schema, &|schema| {
                assert_eq!(schema.nullable, None);
                if let Some(format) = &schema.format {
                    assert!(
                        ["int32", "int64", "date-time"].contains(&format.as_str()),
                        "{format}"
                    );
                }
            });
        }
    }

    #[test]
    fn what_a_string_rule_reads_is_bounded() {
        for (mut schema, rules, _) in all() {
            for rule in rules.iter().filter(|rule| !rule.at.is_empty()) {
                let schema = at(&mut schema, rule.at).unwrap();
                if schema.type_.as_deref() == Some("string") && schema.enum_.is_none() {
                    assert!(schema.max_length.is_some(), "{}", rule.at);
                }
                if schema.additional_properties.is_some() {
                    assert!(schema.max_properties.is_some(), "{}", rule.at);
                }
                if schema.items.is_some() {
                    assert!(schema.max_items.is_some(), "{}", rule.at);
                }
            }
        }
    }
}
