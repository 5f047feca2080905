//! Converts YAML scalars to the text that mysqld expects.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::borrow::Cow;
use syntax::mycnf::option_name;

/// The API server rounds integers that do not fit into a signed 64-bit integer.
pub(super) const NUMBER_LIMIT: f64 = 9_223_372_036_854_775_808.0;

/// A value in `spec.config`. A CRD schema cannot restrict it to scalars, so any JSON value must
/// deserialize.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SettingValue(pub Value);

impl SettingValue {
    /// Returns the my.cnf value for `key`, or `None` for a non-scalar or a rounded number.
    pub fn to_text(&self, key: &str) -> Option<String> {
        match &self.0 {
            Value::String(text) => Some(text.clone()),
            Value::Bool(enabled) => {
                let [off, on] = boolean_words(&option_name(key));
                Some(if *enabled { on } else { off }.to_owned())
            }
            Value::Number(number) if number.is_i64() => Some(number.to_string()),
            // Unlike JSON, `f64` prints no exponent and no `.0`, which integer options reject.
            Value::Number(number) => number
                .as_f64()
                .filter(|number| number.abs() < NUMBER_LIMIT)
                .map(|number| number.to_string()),
            Value::Null | Value::Array(_) | Value::Object(_) => None,
        }
    }
}

/// YAML 1.1 reads ON, OFF, YES and NO as booleans. Enumerations need the word back, because they
/// reject `true` and read 1 as an index.
fn boolean_words(name: &str) -> [&'static str; 2] {
    match name.split_once('_') {
        // After these prefixes, mysqld reads every value except 0 as true.
        Some(("skip" | "disable" | "enable", _)) => ["0", "ON"],
        _ if name == "updatable_views_with_limit" => ["NO", "YES"],
        _ => ["OFF", "ON"],
    }
}

impl JsonSchema for SettingValue {
    fn schema_name() -> Cow<'static, str> {
        "SettingValue".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"x-kubernetes-preserve-unknown-fields": true})
    }
}
