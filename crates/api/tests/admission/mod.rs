//! Evaluates the admission policies without an API server.

use kube_cel::KubeCelExt;
use kube_cel::cel::{Context, ExecutionError, Program, Value};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// Returns the message with which a policy denies the request.
pub(crate) fn denial(object: &Json, old: Option<&Json>) -> Option<String> {
    [api::settings_policy(), api::resources_policy()]
        .iter()
        .find_map(|policy| denial_by(policy, object, old))
}

fn denial_by(policy: &api::AdmissionPolicy, object: &Json, old: Option<&Json>) -> Option<String> {
    let mut context = Context::default().with_all();
    // Standard CEL that this interpreter lacks.
    context.add_function("dyn", |value: Value| Ok::<_, ExecutionError>(value));
    context.add_function("type", |value: Value| type_name(&value));
    context.add_function("string", to_string);
    context.add_variable("object", object).unwrap();
    context.add_variable("oldObject", old).unwrap();
    if evaluate(policy.match_condition, &context) == Value::Bool(false) {
        return None;
    }
    let mut variables = BTreeMap::new();
    for (name, expression) in &policy.variables {
        variables.insert(*name, evaluate(expression, &context));
        let entries = variables
            .iter()
            .map(|(name, value)| ((*name).into(), value.clone()));
        let map = kube_cel::cel::objects::Map {
            map: Arc::new(entries.collect()),
        };
        context.add_variable_from_value("variables", Value::Map(map));
    }
    let mut rules = policy.rules.iter();
    let failed = rules.find(|rule| evaluate(&rule.expression, &context) != Value::Bool(true))?;
    Some(to_string(evaluate(&failed.message_expression, &context)))
}

fn evaluate(expression: &str, context: &Context<'_>) -> Value {
    // Parsing the tables for each case would dominate the test's run time.
    static PROGRAMS: Mutex<BTreeMap<String, Program>> = Mutex::new(BTreeMap::new());
    let mut programs = PROGRAMS.lock().unwrap();
    let program = programs
        .entry(expression.to_owned())
        .or_insert_with(|| Program::compile(expression).unwrap());
    program.execute(context).expect(expression)
}

/// The API server decodes a number as a signed integer if it fits, and otherwise as a float.
fn type_name(value: &Value) -> String {
    if let Value::UInt(number) = value {
        return type_name(&i64::try_from(*number).map_or(Value::Float(0.0), Value::Int));
    }
    value.type_of().to_string()
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the policy rejects other types first"
)]
fn to_string(value: Value) -> String {
    match value {
        Value::String(text) => text.to_string(),
        Value::Bool(value) => value.to_string(),
        Value::Int(value) => value.to_string(),
        Value::UInt(value) => value.to_string(),
        Value::Float(value) => value.to_string(),
        other => format!("{other:?}"),
    }
}
