//! Whether the API server stores the record whole. One whose definition of MySQLCluster
//! is older takes out of a record what it does not know, and a failover would rest on the
//! rest. So no operator begins to lead before every field is known: where an upgrade left
//! the definition out, the former operators go on. Never decides by silence: where nobody
//! says what is known, the API server refuses the write itself (`clustering::act`).

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use kube::Client;
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use crate::context::Context;
use crate::metrics::ErrorStep;

/// What the API server publishes of our definitions; everybody who is logged in may read it.
const PUBLISHED: &str = "/openapi/v3/apis/mysql.katazuke.dev/v1alpha1";
/// The `reason` label of the error counter while the installed CRD is outdated.
pub(crate) const OUTDATED: &str = "DefinitionOlder";
/// Between two looks at an older definition.
const AGAIN: Duration = Duration::from_secs(5);
/// An API server that is busy is asked so often before a process leads for the first time,
/// once a second. Later terms do not wait for an answer: a failover may.
const ASKED_TIMES_MAX: u32 = 20;

/// Fields that the API server does not store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the API server does not know {f}: its definition of MySQLCluster is older than this operator, \
     and no failover may rest on a record without that. \
     Apply the definition of this version: kubectl apply --server-side -f deploy/00-crd.yaml",
    f = .0.join(", ")
)]
pub struct Unknown(pub Vec<String>);

impl Unknown {
    /// What the API server names where it refuses a write with `fieldValidation=Strict`.
    /// Before that it quotes the whole resource.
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

/// What is known of the definition; for whoever asks whether this process can lead.
#[derive(Default)]
pub struct Definition(Mutex<Known>);

/// What the API server said last.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Known {
    /// Nothing yet.
    #[default]
    NotYet,
    /// Every field, or nobody says otherwise.
    Whole,
    /// This process cannot lead.
    Lacks(Unknown),
}

impl Definition {
    /// What it said last.
    pub fn known(&self) -> Known {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.clone()
    }

    /// Whether that is news.
    fn note(&self, now: &Known) -> bool {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_news = *known != *now;
        known.clone_from(now);
        is_news
    }
}

/// Waits until the API server knows every field of the record; false at `stop`.
pub async fn is_known(context: &Context, stop: &CancellationToken) -> bool {
    let mut asked = 0;
    loop {
        asked += 1;
        let known = match ask(&context.client).await {
            Ok(Some(unknown)) => Known::Lacks(unknown),
            Ok(None) => Known::Whole,
            Err(error) if is_busy(&error) && asked < ASKED_TIMES_MAX => context.definition.known(),
            Err(error) => {
                tracing::warn!(%error, "cannot ask which fields of MySQLCluster are known");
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
                    tracing::error!(why = %unknown, "does not lead");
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

/// Whether it may answer in a moment; else it publishes nothing, or not to us.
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

/// What `published` lacks of our record; `None` also where it says nothing of it.
fn unknown(published: &Value) -> Option<Unknown> {
    let ours = serde_json::to_value(api::crd()).unwrap_or_default();
    let ours = ours.pointer("/spec/versions/0/schema/openAPIV3Schema")?;
    let schemas = published.pointer("/components/schemas")?.as_object()?;
    let theirs = schemas.values().find_map(record)?;
    let mut lacks = Vec::new();
    compare(record(ours)?, theirs, "status.ha", &mut lacks);
    (!lacks.is_empty()).then_some(Unknown(lacks))
}

/// Only MySQLCluster has one.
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
        assert_eq!(unknown(&json!({})), None, "nobody says so");
    }
}
