//! Server-side apply of one object, skipped if the operator's fields already match.
//!
//! The first attempt is not forced. On a conflict, the table in `manifests::field_manager` decides
//! whether each field is taken over or yielded. Fields that admission mutates are yielded. Yielded
//! fields are remembered and writes are rate limited to avoid update loops.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::NamespaceResourceScope;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, Resource, ResourceExt};
use manifests::{FieldManager, OnConflict};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::time::Instant;

use super::compare::{differences, has, take_out};
use super::conflict::{ADMISSION, Conflict, Held, held, last_other};
use super::error::ReconcileError;
use crate::labels;
use crate::writes::{Object, Writes};

/// How long to wait before trying to apply a yielded field again.
const ASK_AGAIN: Duration = Duration::from_mins(10);
/// How long to wait for the watch to deliver a write before repeating it.
const WATCH_DELAY: Duration = Duration::from_secs(5);

struct Yielded {
    digest: String,
    conflict: Conflict,
    since: Instant,
}

struct Written {
    digest: String,
    version: String,
    at: Instant,
}

/// The fields that differed from the desired state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct PutBack {
    /// The field paths.
    pub fields: Vec<String>,
    /// The last external field manager, if `managedFields` lists one.
    pub by: Option<String>,
}

/// The results of earlier apply requests, by kind and name.
pub(super) struct Memory {
    writes: Writes,
    yielded: BTreeMap<String, Yielded>,
    written: BTreeMap<String, Written>,
    put_back: BTreeMap<String, PutBack>,
}

impl Memory {
    /// Creates an empty history.
    pub(super) fn new(writes: Writes) -> Self {
        Self {
            writes,
            yielded: BTreeMap::new(),
            written: BTreeMap::new(),
            put_back: BTreeMap::new(),
        }
    }

    /// Returns the delay until `object` may be written, or `None` if it may be written now.
    pub(super) fn no_room_for<K>(&self, object: &K) -> Option<Duration>
    where
        K: Resource<DynamicType = ()>,
    {
        self.writes.no_room_for(&Object::of(object), Instant::now())
    }

    /// Like `write_delay`, but uses the higher limit if the object is missing.
    fn no_room<K>(&self, wanted: &K, live: Option<&K>) -> Option<Duration>
    where
        K: Resource<DynamicType = ()>,
    {
        let (object, now) = (Object::of(wanted), Instant::now());
        match live {
            Some(_) => self.writes.no_room_for(&object, now),
            None => self.writes.no_room_for_missing(&object, now),
        }
    }

    /// Returns the unresolved field conflicts.
    pub(super) fn conflicts(&self) -> impl Iterator<Item = &Conflict> {
        self.yielded.values().map(|yielded| &yielded.conflict)
    }

    /// Returns the drift that was last reverted in an object.
    pub(super) fn put_back(&self, kind: &str, name: &str) -> Option<&PutBack> {
        self.put_back.get(&format!("{kind} {name}"))
    }

    /// Whether the same content was just written and the cache does not show it yet.
    fn is_on_its_way(&self, object: &str, digest: &str, live: Option<&str>) -> bool {
        self.written.get(object).is_some_and(|written| {
            let number = |version: &str| version.parse::<u64>().unwrap_or(0);
            let behind = live.is_none_or(|live| number(live) < number(&written.version));
            written.digest == digest && behind && written.at.elapsed() < WATCH_DELAY
        })
    }

    /// Adds to the fields that were already yielded for the same desired state.
    fn yield_more(&mut self, object: &str, digest: &str, mut conflict: Conflict) {
        let former = self.yielded.remove(object);
        let standing = former.filter(|former| former.digest == digest);
        for held in standing.into_iter().flat_map(|former| former.conflict.held) {
            if conflict.held.iter().all(|other| other.field != held.field) {
                conflict.held.push(held);
            }
        }
        let entry = Yielded {
            digest: digest.to_owned(),
            conflict,
            since: Instant::now(),
        };
        self.yielded.insert(object.to_owned(), entry);
    }

    /// Removes the fields that were recently yielded for the same desired state.
    fn leave_out(&self, object: &str, digest: &str, value: &mut Value) {
        let stands = self
            .yielded
            .get(object)
            .filter(|yielded| yielded.digest == digest && yielded.since.elapsed() < ASK_AGAIN);
        for held in stands.iter().flat_map(|yielded| &yielded.conflict.held) {
            // An absent field cannot conflict.
            let _was_there = take_out(value, &held.field);
        }
    }
}

/// The outcome of applying an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Applied {
    /// Nothing was written.
    AsWanted,
    /// The object was missing and was created.
    Created,
    /// The desired state changed and the object was updated.
    Changed(PutBack),
    /// An external change was reverted.
    PutBack(PutBack),
    /// Conflicting fields were taken over or yielded.
    Conflicts(Vec<Conflict>),
}

impl Applied {
    /// Returns the last external field manager if the object was updated.
    pub(super) fn by(&self) -> Option<&str> {
        match self {
            Self::Changed(put_back) | Self::PutBack(put_back) => put_back.by.as_deref(),
            Self::AsWanted | Self::Created | Self::Conflicts(_) => None,
        }
    }
}

/// Applies an object if any of the operator's fields differ from the desired state.
pub(super) async fn apply<K>(
    client: &Client,
    memory: &mut Memory,
    manager: FieldManager,
    wanted: &K,
    live: Option<Arc<K>>,
) -> Result<Applied, ReconcileError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Serialize
        + DeserializeOwned
        + Clone
        + Debug,
{
    let kind: &'static str = kind::<K>();
    let name = wanted.name_any();
    let object = format!("{kind} {name}");
    if let Some(owner) = live.as_deref().and_then(|live| foreign(live, wanted)) {
        return Err(ReconcileError::Foreign { kind, name, owner });
    }
    let mut value = value(wanted);
    let digest = digest(&value);
    mark(&mut value, &digest);
    let live_value = live
        .as_deref()
        .map(|live| serde_json::to_value(live).unwrap_or_default());
    if live_value.as_ref().is_some_and(|live| has(live, &value)) {
        memory.yielded.remove(&object);
        return Ok(Applied::AsWanted);
    }
    memory.leave_out(&object, &digest, &mut value);
    let differ = live_value.as_ref().map(|live| differences(live, &value));
    let version = live.as_deref().and_then(ResourceExt::resource_version);
    if differ.as_ref().is_some_and(Vec::is_empty)
        || memory.is_on_its_way(&object, &digest, version.as_deref())
    {
        return Ok(Applied::AsWanted);
    }
    let same_spec = live
        .as_deref()
        .is_some_and(|live| live.annotations().get(labels::APPLIED) == Some(&digest));
    let one: One<K> = One {
        api: Api::namespaced(client.clone(), &wanted.namespace().unwrap_or_default()),
        kind,
        name,
        object,
        digest,
        manager,
    };
    let fields = differ.unwrap_or_default();
    if let Some(pause) = memory.no_room(wanted, live.as_deref()) {
        let (kind, name) = (one.kind, one.name);
        return Err(ReconcileError::TooOften {
            kind,
            name,
            fields,
            pause,
        });
    }
    let (applied, conflicts) = one.apply(memory, value).await?;
    one.give_up_former(&applied).await?;
    let by = last_other(applied.managed_fields()).map(str::to_owned);
    let put_back = PutBack { fields, by };
    if same_spec {
        memory.put_back.insert(one.object, put_back.clone());
    }
    Ok(match live {
        _ if !conflicts.is_empty() => Applied::Conflicts(conflicts),
        None => Applied::Created,
        Some(_) if same_spec => Applied::PutBack(put_back),
        Some(_) => Applied::Changed(put_back),
    })
}

/// A server-side apply request for one object.
struct One<K> {
    api: Api<K>,
    kind: &'static str,
    name: String,
    object: String,
    digest: String,
    manager: FieldManager,
}

impl<K: Resource<DynamicType = ()> + DeserializeOwned + Serialize + Clone + Debug> One<K> {
    /// Returns the updated object and the field conflicts that occurred.
    async fn apply(
        &self,
        memory: &mut Memory,
        mut value: Value,
    ) -> Result<(K, Vec<Conflict>), ReconcileError> {
        let gently = PatchParams::apply(self.manager.name());
        let (applied, held) = match self.patch(&value, &gently).await {
            Ok(applied) => (applied, Vec::new()),
            Err(kube::Error::Api(status)) if status.code == 409 => {
                let held = held(&status);
                if held.is_empty() {
                    return Err(self.refused(kube::Error::Api(status)));
                }
                let left = |held: &&Held| held.decision(self.kind) == Some(OnConflict::Yield);
                for held in held.iter().filter(left) {
                    let _was_there = take_out(&mut value, &held.field);
                }
                // Yielded fields were removed above, so forcing takes over only the others.
                let params = match held.iter().all(|held| left(&held)) {
                    true => gently,
                    false => gently.force(),
                };
                let applied = self.patch(&value, &params).await;
                (applied.map_err(|error| self.refused(error))?, held)
            }
            Err(error) => return Err(self.refused(error)),
        };
        let written = Written {
            digest: self.digest.clone(),
            version: applied.resource_version().unwrap_or_default(),
            at: Instant::now(),
        };
        memory.written.insert(self.object.clone(), written);
        let conflicts = self.parted(&held, rewritten(&applied, &value));
        if let Some(conflict) = conflicts.iter().find(|c| c.decision == OnConflict::Yield) {
            memory.yield_more(&self.object, &self.digest, conflict.clone());
        }
        Ok((applied, conflicts))
    }

    async fn patch(&self, value: &Value, params: &PatchParams) -> Result<K, kube::Error> {
        self.api
            .patch(&self.name, params, &Patch::Apply(value))
            .await
    }

    /// Groups conflicting fields by their resolution.
    fn parted(&self, held: &[Held], rewritten: Vec<Held>) -> Vec<Conflict> {
        let of = |decision: OnConflict| -> Vec<Held> {
            let held = held.iter();
            let held = held.filter(|held| held.decision(self.kind) == Some(decision));
            held.cloned().collect()
        };
        let (taken, mut left) = (of(OnConflict::Take), of(OnConflict::Yield));
        left.extend(rewritten);
        [(OnConflict::Take, taken), (OnConflict::Yield, left)]
            .into_iter()
            .filter(|(_, held)| !held.is_empty())
            .map(|(decision, held)| Conflict {
                kind: self.kind,
                name: self.name.clone(),
                held,
                decision,
            })
            .collect()
    }

    /// Releases fields owned by the field managers of other operator versions.
    async fn give_up_former(&self, applied: &K) -> Result<(), ReconcileError> {
        for entry in applied.managed_fields() {
            let manager = entry.manager.as_deref().unwrap_or_default();
            let applies = entry.operation.as_deref() == Some("Apply");
            if !applies
                || entry.subresource.is_some()
                || !FieldManager::is_former(manager, self.kind)
            {
                continue;
            }
            let nothing = json!({
                "apiVersion": K::api_version(&()), "kind": K::kind(&()),
                "metadata": {"name": self.name, "uid": applied.uid()},
            });
            let params = PatchParams::apply(manager);
            let gone = self
                .api
                .patch(&self.name, &params, &Patch::Apply(&nothing))
                .await;
            gone.map_err(|error| self.refused(error))?;
        }
        Ok(())
    }

    fn refused(&self, error: kube::Error) -> ReconcileError {
        let source = Box::new(error);
        ReconcileError::Api {
            verb: "apply",
            kind: self.kind,
            name: self.name.clone(),
            source,
        }
    }
}

/// Returns the fields that admission mutated during the write.
fn rewritten<K: Serialize>(applied: &K, value: &Value) -> Vec<Held> {
    let applied = serde_json::to_value(applied).unwrap_or_default();
    differences(&applied, value)
        .into_iter()
        .map(|field| Held {
            field,
            manager: ADMISSION.to_owned(),
        })
        .collect()
}

/// Returns the kind, such as `Service`, as a static string.
pub(super) fn kind<K: Resource<DynamicType = ()>>() -> &'static str {
    match K::kind(&()) {
        std::borrow::Cow::Borrowed(kind) => kind,
        std::borrow::Cow::Owned(_) => "object",
    }
}

/// Returns the live object's controller if it is not this cluster.
fn foreign<K: ResourceExt>(live: &K, wanted: &K) -> Option<String> {
    let ours = wanted
        .owner_references()
        .first()
        .map(|owner| owner.uid.as_str());
    let controller = live
        .owner_references()
        .iter()
        .find(|owner| owner.controller == Some(true))?;
    let other = ours.is_some_and(|ours| ours != controller.uid);
    other.then(|| format!("{} {}", controller.kind, controller.name))
}

/// Serializes an object with `apiVersion` and `kind`, and without its status.
fn value<K: Resource<DynamicType = ()> + Serialize>(object: &K) -> Value {
    let mut value = serde_json::to_value(object).unwrap_or_default();
    value["apiVersion"] = json!(K::api_version(&()));
    value["kind"] = json!(K::kind(&()));
    if let Some(fields) = value.as_object_mut() {
        fields.remove("status");
    }
    value
}

/// Serializes an object for server-side apply, including the applied-hash annotation.
pub(super) fn marked<K: Resource<DynamicType = ()> + Serialize>(object: &K) -> Value {
    let mut value = value(object);
    let digest = digest(&value);
    mark(&mut value, &digest);
    value
}

/// Whether `desired` is the state that was last applied to `live`.
pub(super) fn is_applied<K>(live: &K, wanted: &K) -> bool
where
    K: Resource<DynamicType = ()> + Serialize,
{
    live.annotations().get(labels::APPLIED) == Some(&digest(&value(wanted)))
}

fn digest(value: &Value) -> String {
    let bytes = serde_json::to_vec(value).unwrap_or_default();
    let hash = Sha256::digest(bytes);
    let short = hash
        .iter()
        .take(8)
        .fold(0_u64, |sum, byte| sum << 8 | u64::from(*byte));
    format!("{short:016x}")
}

fn mark(value: &mut Value, digest: &str) {
    value["metadata"]["annotations"][labels::APPLIED] = json!(digest);
}
