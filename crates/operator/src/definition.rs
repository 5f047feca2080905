//! Checks that the installed MySQLCluster CRD has every field of the HA record.
//!
//! With an outdated CRD the API server prunes unknown fields, and a failover would use an
//! incomplete record. The operator therefore joins leader election only after this check. If an
//! upgrade omits the CRD, the old operator Pods keep running. If the schema is unavailable the
//! check passes, and strict field validation rejects the write instead.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use kube::Client;
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use crate::context::Context;
use crate::metrics::ErrorStep;

/// The OpenAPI schema of the API group, readable by any authenticated user.
const PUBLISHED: &str = "/openapi/v3/apis/mysql.katazuke.dev/v1alpha1";
/// The `reason` label of the error counter while the installed CRD is outdated.
pub(crate) const OUTDATED: &str = "DefinitionOlder";
/// How often an outdated CRD is checked again.
const AGAIN: Duration = Duration::from_secs(5);
/// Attempts, one per second, while the API server is unavailable before the first term. Later terms
/// reuse the last result, because a failover may be waiting.
const ASKED_TIMES_MAX: u32 = 20;

/// HA record fields that the installed CRD lacks.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the installed MySQLCluster CRD is older than this operator and lacks {f}, so failover \
     would be unsafe. Update the CRD: kubectl apply --server-side -f deploy/00-crd.yaml",
    f = .0.join(", ")
)]
pub struct Unknown(pub Vec<String>);

impl Unknown {
    /// Parses a `fieldValidation=Strict` error, which quotes the whole resource and then lists the
    /// unknown fields.
    pub fn refused(message: &str) -> Option<Self> {
        let (_, why) = message.rsplit_once("strict decoding error: ")?;
        let named = why.split("unknown field \"").skip(1);
        let fields: Vec<String> = named
            .filter_map(|rest| rest.split('"').next())
            .map(str::to_owned)
            .collect();
        (!fields.is_empty()).then_some(Self(fields))
    }
}

/// The latest result of the CRD check, shared with the readiness probe.
#[derive(Default)]
pub struct Definition(Mutex<Known>);

/// The state of the installed CRD.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Known {
    /// Not checked yet.
    #[default]
    NotYet,
    /// The CRD has every field, or its schema is unavailable.
    Whole,
    /// Fields are missing, so this process must not become the leader.
    Lacks(Unknown),
}

impl Definition {
    /// Returns the latest result.
    pub fn known(&self) -> Known {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.clone()
    }

    /// Stores a result and returns whether it changed.
    fn note(&self, now: &Known) -> bool {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_news = *known != *now;
        known.clone_from(now);
        is_news
    }
}

/// Waits until the CRD has every field of the HA record. Returns false if `stop` is cancelled.
pub async fn is_known(context: &Context, stop: &CancellationToken) -> bool {
    let mut asked = 0;
    loop {
        asked += 1;
        let known = match ask(&context.client).await {
            Ok(Some(unknown)) => Known::Lacks(unknown),
            Ok(None) => Known::Whole,
            Err(error) if is_busy(&error) && asked < ASKED_TIMES_MAX => context.definition.known(),
            Err(error) => {
                tracing::warn!(%error, "failed to read the CRD schema, assuming it is current");
                Known::Whole
            }
        };
        let is_news = context.definition.note(&known);
        let pause = match known {
            Known::Whole => return !stop.is_cancelled(),
            Known::NotYet => Duration::from_secs(1),
            Known::Lacks(unknown) => {
                context.metrics.failed(ErrorStep::Lead, OUTDATED);
                if is_news {
                    tracing::error!(error = %unknown, "CRD is outdated, not joining leader election");
                }
                AGAIN
            }
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => return false,
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// Whether a retry may succeed. 403 and 404 mean that the schema is not available at all.
fn is_busy(error: &kube::Error) -> bool {
    !matches!(error, kube::Error::Api(status) if matches!(status.code, 403 | 404))
}

async fn ask(client: &Client) -> Result<Option<Unknown>, kube::Error> {
    let request = http::Request::get(PUBLISHED)
        .header(http::header::ACCEPT, "application/json")
        .body(Vec::new())
        .map_err(kube::Error::HttpError)?;
    let published: Value = client.request(request).await?;
    Ok(unknown(&published))
}

/// Returns the HA record fields that `published` lacks. `None` if it has no HA record schema.
fn unknown(published: &Value) -> Option<Unknown> {
    let ours = serde_json::to_value(api::crd()).unwrap_or_default();
    let ours = ours.pointer("/spec/versions/0/schema/openAPIV3Schema")?;
    let schemas = published.pointer("/components/schemas")?.as_object()?;
    let theirs = schemas.values().find_map(record)?;
    let mut lacks = Vec::new();
    compare(record(ours)?, theirs, "status.ha", &mut lacks);
    (!lacks.is_empty()).then_some(Unknown(lacks))
}

/// Returns the schema of `status.ha`, which only MySQLCluster has.
fn record(schema: &Value) -> Option<&Value> {
    schema.pointer("/properties/status/properties/ha")
}

fn compare(ours: &Value, theirs: &Value, path: &str, lacks: &mut Vec<String>) {
    for (name, field) in ours["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        match theirs["properties"].get(name) {
            Some(known) => compare(field, known, &path, lacks),
            None => lacks.push(path),
        }
    }
    if ours["items"].is_object() {
        compare(&ours["items"], &theirs["items"], path, lacks);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_field_of_the_record_that_is_not_published_is_named() {
        let crd = serde_json::to_value(api::crd()).unwrap();
        let mut schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone();
        let published = |schema: &Value| json!({"components": {"schemas": {"Status": {}, "MySQLCluster": schema}}});
        assert_eq!(unknown(&published(&schema)), None);
        let ha = &mut schema["properties"]["status"]["properties"]["ha"]["properties"];
        let deposed = &mut ha["deposed"]["items"]["properties"];
        deposed.as_object_mut().unwrap().remove("unasked");
        ha.as_object_mut().unwrap().remove("notStrict");
        let named = ["status.ha.deposed.unasked", "status.ha.notStrict"].map(str::to_owned);
        assert_eq!(unknown(&published(&schema)), Some(Unknown(named.into())));
        assert_eq!(unknown(&json!({})), None, "no schema is published");
    }
}
