//! The admission policy for requests, limits and the sizes of additional volumes.
//!
//! These checks cannot be CRD rules. Before Kubernetes 1.34, the API server estimates each quantity
//! at 3 MiB, so it refuses a CRD whose rules read a map or list of them. Policies have no estimate.
//!
//! A manifest that ran under an earlier release must work in a disaster recovery. The policy
//! therefore refuses only what cannot run, and the operator warns about other unlikely amounts.

use crate::admission::{AdmissionPolicy, AdmissionRule};

/// A larger amount of `cpu` was meant as millicores.
pub const CPUS_MAX: u16 = 999;

/// Returns the policy.
pub fn resources_policy() -> AdmissionPolicy {
    AdmissionPolicy {
        match_condition: "oldObject == null || dyn(oldObject.spec) != dyn(object.spec)",
        variables: variables(),
        rules: syntax_rules().into_iter().chain(amount_rules()).collect(),
    }
}

/// After the first two, each variable is a list of fields, with their `path` and `value`.
fn variables() -> Vec<(&'static str, String)> {
    let containers = [
        field("resources"),
        field("backup.resources"),
        field("backup.archiverResources"),
        field("proxy.resources"),
        field_of_each("podTemplate.sidecars", "resources"),
        field_of_each("podTemplate.initContainers", "resources"),
    ];
    let of_volumes = |path| changed(&field_of_each("podTemplate.volumes", path));
    vec![
        ("spec", "dyn(object.spec)".to_owned()),
        (
            "oldSpec",
            "oldObject == null ? dyn({}) : dyn(oldObject.spec)".to_owned(),
        ),
        ("containers", changed(&containers.join("\n+ "))),
        // A cluster runs even if its backup Pods cannot.
        (
            "servingContainers",
            "variables.containers.filter(field, !field.path.startsWith('spec.backup.'))".to_owned(),
        ),
        (
            "claims",
            of_volumes("ephemeral.volumeClaimTemplate.spec.resources"),
        ),
        (
            "resources",
            "variables.containers + variables.claims".to_owned(),
        ),
        ("sizeLimits", of_volumes("emptyDir.sizeLimit")),
    ]
}

fn syntax_rules() -> [AdmissionRule; 3] {
    let are_quantities = |map| {
        let amount = text(&format!("field.value.{map}[name]"));
        rule_for_amounts(
            "resources",
            map,
            &format!("isQuantity({amount})"),
            "must be quantities, such as cpu: 500m or memory: 2Gi; write Gi or Mi, not GB or gi",
        )
    };
    let size = text("field.value");
    [
        are_quantities("requests"),
        are_quantities("limits"),
        rule(
            "sizeLimits",
            "",
            &format!("isQuantity({size}) && !quantity({size}).isLessThan(quantity('0'))"),
            "must be a size, such as 20Gi; write Gi or Mi, not GB or gi",
        ),
    ]
}

/// These follow the syntax rules, because `quantity` fails on other text.
fn amount_rules() -> [AdmissionRule; 6] {
    let request = format!("quantity({})", text("field.value.requests[name]"));
    let limit = format!("quantity({})", text("field.value.limits[name]"));
    let has_request = "has(field.value.requests) && name in field.value.requests";
    let too_many_cpus = CPUS_MAX + 1;
    let fits_a_node =
        |amount| format!("name != 'cpu' || {amount}.isLessThan(quantity('{too_many_cpus}'))");
    let cpu_message = format!(
        "cpu must be less than {too_many_cpus} CPUs; write millicores with a lowercase m, such as \
         500m"
    );
    let is_not_negative = |map, amount| {
        let is_valid = format!("!{amount}.isLessThan(quantity('0'))");
        rule_for_amounts("servingContainers", map, &is_valid, "must not be negative")
    };
    [
        is_not_negative("requests", &request),
        is_not_negative("limits", &limit),
        // Zero means no limit.
        rule_for_amounts(
            "servingContainers",
            "limits",
            &format!(
                "name != 'memory' || {limit}.compareTo(quantity('0')) == 0 \
                 || !{limit}.isLessThan(quantity('1Mi'))"
            ),
            "memory must be at least 1Mi, such as 512Mi or 2Gi; m means thousandths of a byte, and \
             a number without a unit means bytes",
        ),
        rule_for_amounts(
            "servingContainers",
            "requests",
            &fits_a_node(&request),
            &cpu_message,
        ),
        // Kubernetes defaults a request to its limit.
        rule_for_amounts(
            "servingContainers",
            "limits",
            &format!("({has_request}) || {}", fits_a_node(&limit)),
            &cpu_message,
        ),
        rule(
            "containers",
            "",
            &all_amounts(
                "limits",
                &format!("!({has_request}) || !{limit}.isLessThan({request})"),
            ),
            "requests must not exceed limits",
        ),
    ]
}

/// Checks each `field` in a variable. The message starts with the field's path and `subpath`.
fn rule(variable: &str, subpath: &str, is_valid: &str, message: &str) -> AdmissionRule {
    AdmissionRule {
        expression: format!("variables.{variable}.all(field, {is_valid})"),
        message_expression: format!(
            "string(variables.{variable}.filter(field, !({is_valid}))[0].path) \
             + '{subpath}: {message}'"
        ),
        message: message.to_owned(),
    }
}

/// Checks each `name` in the `map` of requests or limits.
fn rule_for_amounts(variable: &str, map: &str, is_valid: &str, message: &str) -> AdmissionRule {
    rule(
        variable,
        &format!(".{map}"),
        &all_amounts(map, is_valid),
        message,
    )
}

fn all_amounts(map: &str, is_valid: &str) -> String {
    format!("!has(field.value.{map}) || field.value.{map}.all(name, {is_valid})")
}

/// A Pod accepts a quantity with spaces around it.
fn text(quantity: &str) -> String {
    format!("string({quantity}).trim()")
}

/// Leaves out the fields that are already stored, so that the rest of the resource stays editable.
fn changed(fields: &str) -> String {
    let stored = fields.replace("variables.spec", "variables.oldSpec");
    format!("({fields})\n.filter(field, !(field in ({stored})))")
}

/// A list with the field at `path` below `spec`, if it is set.
fn field(path: &str) -> String {
    let is_set = is_set("variables.spec", path);
    format!("({is_set} ? [{{'path': dyn('spec.{path}'), 'value': variables.spec.{path}}}] : [])")
}

/// A list with the field at `path` of each item in `list` that sets it.
fn field_of_each(list: &str, path: &str) -> String {
    let has_list = is_set("variables.spec", list);
    let has_field = is_set("item", path);
    format!(
        "({has_list} ? variables.spec.{list} : []).filter(item, {has_field}).map(item, \
         {{'path': dyn('spec.{list}[' + item.name + '].{path}'), 'value': item.{path}}})"
    )
}

/// `has` tests only the last step of a path.
fn is_set(root: &str, path: &str) -> String {
    let mut prefix = root.to_owned();
    let mut tests = Vec::new();
    for step in path.split('.') {
        prefix = format!("{prefix}.{step}");
        tests.push(format!("has({prefix})"));
    }
    tests.join(" && ")
}
