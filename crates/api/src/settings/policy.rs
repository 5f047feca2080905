//! The CEL expressions of the admission policy for `spec.config`. CRD rules cannot read a map whose
//! values have no declared type.

use super::series::IMAGE_9_7_PATTERN;
use super::value::NUMBER_LIMIT;
use crate::admission::{AdmissionPolicy, AdmissionRule};
use serde_json::{Value, json};
use syntax::mycnf::rules::{
    MANAGED_SETTINGS, PREFIXES, REMOVED_SETTINGS, enforced_values, setting_stem,
};

/// A resource that was admitted earlier stays editable and deletable. `dyn` hides the untyped map
/// from the API server's type checker.
const SETTINGS_CHANGED: &str = "has(dyn(object.spec).config) && (oldObject == null \
    || !has(dyn(oldObject.spec).config) || dyn(oldObject.spec).config != dyn(object.spec).config \
    || oldObject.spec.image != object.spec.image)";

/// Returns the policy. `manifests` repeats its checks, in case it is not installed.
pub fn settings_policy() -> AdmissionPolicy {
    let value = "variables.config[key]";
    let rules = vec![
        rule_for_each_key(
            "key.matches(r'^[A-Za-z][A-Za-z0-9_.-]{0,127}$')",
            "keys must be mysqld option names (letters, digits, '_', '-', '.'), such as \
             max_connections",
        ),
        rule_for_each_key(
            &format!(
                "type({value}) == type('') || type({value}) == type(true) \
                 || type({value}) == type(1) || (type({value}) == type(0.5) \
                 && {value} < {NUMBER_LIMIT:.1} && {value} > -{NUMBER_LIMIT:.1})"
            ),
            "values must be strings, booleans or numbers; write a list as a,b and quote numbers \
             of 19 digits or more",
        ),
        rule_for_each_key(
            &format!(r"!string({value}).matches(r'[\x00-\x08\x0a-\x1f\x7f]')"),
            "values must be a single line without control characters",
        ),
        AdmissionRule {
            expression: "size(variables.errors) == 0".to_owned(),
            message_expression: "'spec.config: ' + variables.errors.join('; ')".to_owned(),
            message: "spec.config: remove the settings listed in docs/reference/mysql-settings.md"
                .to_owned(),
        },
    ];
    AdmissionPolicy {
        match_condition: SETTINGS_CHANGED,
        variables: variables(),
        rules,
    }
}

fn rule_for_each_key(is_valid: &str, message: &str) -> AdmissionRule {
    AdmissionRule {
        expression: format!("variables.keys.all(key, {is_valid})"),
        message_expression: format!(
            "\"spec.config: {message}; correct \" \
             + variables.keys.filter(key, !({is_valid})).map(key, string(key)).join(', ')"
        ),
        message: format!("spec.config: {message}"),
    }
}

/// Names are compared by prefix, because a regular expression for each pair of key and setting
/// would exceed the cost limit.
fn variables() -> Vec<(&'static str, String)> {
    let prefix = |name| format!("{}$", setting_stem(name)).replace("*$", "");
    let enforced = enforced_values()
        .into_iter()
        .map(|(names, values)| json!({"names": names, "values": values}));
    let managed = MANAGED_SETTINGS
        .iter()
        .map(|row| json!({"stem": prefix(row.name), "message": row.message()}));
    let removed = REMOVED_SETTINGS.iter().map(|row| {
        let image = if row.exists_in_8_4 {
            IMAGE_9_7_PATTERN
        } else {
            ""
        };
        json!({"stem": prefix(row.name), "image": image, "message": row.message()})
    });
    let name = "string(key).lowerAscii().replace('-', '_')";
    let without = |prefixes: &str| format!("{name}.substring(size({name}.find('^({prefixes})*')))");
    let settings = format!(
        "variables.keys.map(key, {{'key': string(key), 'name': {}, 'stem': {} + '$', \
         'value': string(variables.config[key]).trim().lowerAscii()}})",
        without("loose_"),
        without(&PREFIXES.join("|")),
    );
    let errors = "(variables.settings\
        .filter(s, !variables.enforced.exists(row, s.name in row.names && s.value in row.values))\
        .map(s, variables.managed.filter(row, s.stem.startsWith(row.stem)).map(row, row.message)) \
        + variables.settings.filter(s, !s.key.lowerAscii().startsWith('loose'))\
        .map(s, variables.removed\
        .filter(row, s.stem.startsWith(row.stem) && object.spec.image.matches(row.image))\
        .map(row, s.key + ' ' + row.message)))\
        .filter(found, size(found) > 0).map(found, found[0])";
    vec![
        ("config", "dyn(object.spec).config".to_owned()),
        // Server-side apply does not prune nulls before admission.
        (
            "keys",
            "variables.config.filter(key, variables.config[key] != null)".to_owned(),
        ),
        ("enforced", list_literal(enforced)),
        ("managed", list_literal(managed)),
        ("removed", list_literal(removed)),
        ("settings", settings),
        ("errors", errors.to_owned()),
    ]
}

fn list_literal(rows: impl Iterator<Item = Value>) -> String {
    let rows: Vec<String> = rows.map(|row| row.to_string()).collect();
    format!("[{}]", rows.join(",\n"))
}
