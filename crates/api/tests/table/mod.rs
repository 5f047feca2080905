//! Evaluates CRD rules against case files, without an API server. A file's header states whether
//! its last document is rejected, at which path and with which message. Earlier documents are
//! applied first.

#![allow(unreachable_pub, reason = "shared by the test modules")]

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube_cel::{CompiledSchema, compile_schema, validate_compiled};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub struct Case {
    pub file: String,
    refused: Option<(String, String)>,
    pub documents: Vec<Value>,
}

/// Loads the cases in a subdirectory of `tests`.
pub fn cases(folder: &str) -> Vec<Case> {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let folder = tests.join(folder);
    let mut files: Vec<PathBuf> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    files.iter().map(|path| case(path)).collect()
}

fn case(path: &Path) -> Case {
    let text = std::fs::read_to_string(path).unwrap();
    let header = |key: &str| {
        text.lines()
            .find_map(|line| line.strip_prefix(key))
            .map(|rest| rest.trim().to_owned())
    };
    let refused = header("# refused:").map(|message| (header("# at:").unwrap(), message));
    assert!(
        refused.is_some() || text.starts_with("# accepted"),
        "{}",
        path.display()
    );
    let documents = serde_yaml_ng::Deserializer::from_str(&text)
        .map(|document| Value::deserialize(document).unwrap())
        .collect();
    Case {
        file: path.file_name().unwrap().to_string_lossy().into_owned(),
        refused,
        documents,
    }
}

pub fn schema(crd: &CustomResourceDefinition) -> Value {
    let version = crd.spec.versions[0].clone();
    serde_json::to_value(version.schema.unwrap().open_api_v3_schema.unwrap()).unwrap()
}

/// Prunes nulls, as the API server does before defaulting.
pub fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Object(map) => map
            .iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(key, value)| (key.clone(), without_nulls(value)))
            .collect(),
        Value::Array(items) => items.iter().map(without_nulls).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.clone(),
    }
}

/// Returns the validation errors of the last document, as `path: message`.
pub fn validation_errors(rules: &CompiledSchema, case: &Case) -> Vec<String> {
    let mut old: Option<Value> = None;
    let mut messages = Vec::new();
    for document in case.documents.iter().map(without_nulls) {
        assert_eq!(
            messages,
            Vec::<String>::new(),
            "{}: a setup document was rejected",
            case.file
        );
        if let Err(errors) = validate_compiled(rules, &document, old.as_ref()) {
            for error in errors.into_vec() {
                let field_path = if error.field_path.is_empty() {
                    "<nil>"
                } else {
                    &error.field_path
                };
                messages.push(format!("{field_path}: {}", error.message));
            }
        }
        old = Some(document);
    }
    messages
}

/// Asserts that each case has the result stated in its header. `admission` returns the error of
/// an admission policy.
pub fn assert_cases(schema: &Value, cases: &[Case], admission: impl Fn(&Case) -> Option<String>) {
    let rules = compile_schema(schema);
    let mut wrong = Vec::new();
    for case in cases {
        let mut messages = validation_errors(&rules, case);
        messages.extend(admission(case));
        let as_expected = match &case.refused {
            None => messages.is_empty(),
            Some((field_path, message)) => {
                let expected = format!("{field_path}: {message}");
                messages.iter().any(|actual| actual.starts_with(&expected))
            }
        };
        if !as_expected {
            wrong.push((&case.file, messages));
        }
    }
    assert_eq!(wrong, Vec::new());
}

/// Returns the messages of the rules that no case triggers.
pub fn uncovered_messages(schema: &Value, cases: &[Case]) -> Vec<String> {
    let rules = compile_schema(schema);
    let seen: BTreeSet<String> = cases
        .iter()
        .flat_map(|case| validation_errors(&rules, case))
        .collect();
    let mut uncovered = Vec::new();
    walk(schema, &mut |message| {
        if !seen.iter().any(|actual| actual.ends_with(message)) {
            uncovered.push(message.to_owned());
        }
    });
    uncovered
}

fn walk(schema: &Value, each: &mut impl FnMut(&str)) {
    for rule in schema["x-kubernetes-validations"]
        .as_array()
        .into_iter()
        .flatten()
    {
        each(rule["message"].as_str().unwrap());
    }
    for child in schema["properties"]
        .as_object()
        .into_iter()
        .flat_map(serde_json::Map::values)
    {
        walk(child, each);
    }
    if schema["items"].is_object() {
        walk(&schema["items"], each);
    }
}
