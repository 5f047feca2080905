//! The object store, with optimistic concurrency, preconditions, finalizers, graceful Pod deletion,
//! garbage collection and field ownership. It keeps all changes so that it can serve stale lists
//! and watches.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use tokio::time::Instant;

use super::fields::ManagedFields;

/// Identifies a stored object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectKey {
    pub group_version: String,
    pub plural: String,
    pub namespace: String,
    pub name: String,
}

/// One change of one object.
#[derive(Debug, Clone)]
pub struct Change {
    pub version: u64,
    pub at: Instant,
    pub key: ObjectKey,
    /// `ADDED`, `MODIFIED`, `DELETED`.
    pub kind: &'static str,
    pub object: Value,
    /// The object before the change, or null if it did not exist.
    pub previous: Value,
}

/// A mutating admission hook. It receives the resource's plural name and the object to store.
pub type AdmissionHook = fn(&str, &mut Value);

/// Create and delete counts per object.
pub type OperationCounts = BTreeMap<(&'static str, String), u32>;

#[derive(Default)]
pub struct Store {
    objects: BTreeMap<ObjectKey, (Value, ManagedFields)>,
    version: u64,
    pub history: Vec<Change>,
    /// Watches cannot start before this resource version.
    pub compacted: u64,
    pub counts: OperationCounts,
    /// Mutates objects before they are stored.
    pub admission: Option<AdmissionHook>,
    /// Objects whose deletion was requested, in order.
    pub deleted: Vec<String>,
}

/// An HTTP status code and reason.
pub type StatusError = (u16, &'static str);

pub const CONFLICT: StatusError = (409, "Conflict");
pub const NOT_FOUND: StatusError = (404, "NotFound");

impl ObjectKey {
    pub fn matches(&self, other: &ObjectKey) -> bool {
        self.group_version == other.group_version
            && self.plural == other.plural
            && (self.namespace.is_empty() || self.namespace == other.namespace)
    }

    /// `pods/shop-0`.
    pub fn describe(&self) -> String {
        format!("{}/{}", self.plural, self.name)
    }
}

/// An entry in a store snapshot.
pub type StoredObject = (ObjectKey, Value, ManagedFields);

impl Store {
    /// Returns a copy of all objects.
    pub fn snapshot(&self) -> Vec<StoredObject> {
        let all = self.objects.iter();
        all.map(|(key, (object, owners))| (key.clone(), object.clone(), owners.clone()))
            .collect()
    }

    /// Loads a snapshot and resets the history.
    pub fn restore(&mut self, objects: Vec<StoredObject>) {
        for (key, object, owners) in objects {
            let version = object["metadata"]["resourceVersion"]
                .as_str()
                .and_then(|version| version.parse().ok())
                .unwrap_or(0);
            self.version = self.version.max(version);
            self.objects.insert(key, (object, owners));
        }
        let at = Instant::now();
        let initial = self.objects.iter().map(|(key, (object, _))| Change {
            version: self.version,
            at,
            key: key.clone(),
            kind: "ADDED",
            object: object.clone(),
            previous: Value::Null,
        });
        self.history = initial.collect();
        self.compacted = self.version;
    }

    pub fn version(&self) -> u64 {
        self.version
    }

    pub fn get(&self, key: &ObjectKey) -> Option<&Value> {
        self.objects.get(key).map(|(object, _)| object)
    }

    pub fn all(&self) -> impl Iterator<Item = (&ObjectKey, &Value)> {
        self.objects.iter().map(|(key, (object, _))| (key, object))
    }

    pub fn find(&self, plural: &str, name: &str) -> Option<&ObjectKey> {
        let matches = |key: &&ObjectKey| key.plural == plural && key.name == name;
        self.objects.keys().find(matches)
    }

    /// The objects as they were at a version.
    pub fn objects_at(&self, version: u64, scope: &ObjectKey) -> BTreeMap<&ObjectKey, &Value> {
        let mut objects = BTreeMap::new();
        let past = self
            .history
            .iter()
            .filter(|change| change.version <= version);
        for change in past.filter(|change| scope.matches(&change.key)) {
            if change.kind == "DELETED" {
                objects.remove(&change.key);
            } else {
                objects.insert(&change.key, &change.object);
            }
        }
        objects
    }

    pub fn create(
        &mut self,
        key: ObjectKey,
        mut object: Value,
        manager: &str,
    ) -> Result<Value, StatusError> {
        if self.objects.contains_key(&key) {
            return Err((409, "AlreadyExists"));
        }
        if let Some(admission) = self.admission {
            admission(&key.plural, &mut object);
        }
        let uid = format!("uid-{}", self.version + 1);
        let metadata = &mut object["metadata"];
        metadata["namespace"] = json!(key.namespace);
        metadata["generation"] = json!(1);
        if metadata["creationTimestamp"].is_null() {
            metadata["creationTimestamp"] = json!("2026-01-01T00:00:00Z");
        }
        if metadata["uid"].is_null() {
            metadata["uid"] = json!(uid);
        }
        let mut owners = ManagedFields::default();
        owners.update(&Value::Null, &object, manager);
        *self.counts.entry(("create", key.describe())).or_default() += 1;
        Ok(self.put(key, object, owners, "ADDED"))
    }

    /// Replaces an object. An identical object causes no change.
    pub fn update(&mut self, key: &ObjectKey, object: Value, manager: &str) -> Option<Value> {
        let (previous, mut owners) = self.objects.get(key).cloned()?;
        owners.update(&previous, &object, manager);
        Some(self.change(key, &previous, object, owners))
    }

    /// Server-side apply.
    pub fn apply(
        &mut self,
        key: &ObjectKey,
        patch: &Value,
        manager: &str,
        force: bool,
    ) -> Result<Value, Vec<(String, String)>> {
        let (previous, mut owners) = self.objects.get(key).cloned().unwrap_or_default();
        let mut object = owners.apply(&previous, patch, manager, force)?;
        if let Some(admission) = self.admission {
            admission(&key.plural, &mut object);
        }
        Ok(self.change(key, &previous, object, owners))
    }

    fn change(
        &mut self,
        key: &ObjectKey,
        previous: &Value,
        mut object: Value,
        owners: ManagedFields,
    ) -> Value {
        if previous["spec"] != object["spec"] {
            let generation = previous["metadata"]["generation"].as_u64().unwrap_or(0);
            object["metadata"]["generation"] = json!(generation + 1);
        }
        object["metadata"]["resourceVersion"] = previous["metadata"]["resourceVersion"].clone();
        if *previous == object {
            self.objects.insert(key.clone(), (object.clone(), owners));
            return object;
        }
        let is_blocked = self.is_removal_blocked(key, &object);
        let deleting = !object["metadata"]["deletionTimestamp"].is_null();
        let stored = self.put(key.clone(), object, owners, "MODIFIED");
        if deleting && !is_blocked && key.plural != "pods" {
            self.remove(key);
        }
        stored
    }

    fn put(
        &mut self,
        key: ObjectKey,
        mut object: Value,
        owners: ManagedFields,
        kind: &'static str,
    ) -> Value {
        self.version += 1;
        object["metadata"]["resourceVersion"] = json!(self.version.to_string());
        let stored = (object.clone(), owners);
        let previous = self.objects.insert(key.clone(), stored);
        let previous = previous.map_or(Value::Null, |(previous, _)| previous);
        self.record_change(key, kind, (previous, object.clone()));
        object
    }

    fn record_change(
        &mut self,
        key: ObjectKey,
        kind: &'static str,
        (previous, object): (Value, Value),
    ) {
        self.history.push(Change {
            version: self.version,
            at: Instant::now(),
            key,
            kind,
            object,
            previous,
        });
    }

    /// Handles a delete request. Pods and objects with finalizers are only marked as terminating.
    pub fn delete(&mut self, key: &ObjectKey, body: &Value) -> Result<(), StatusError> {
        let found = self.get(key).cloned().ok_or(NOT_FOUND)?;
        let preconditions = &body["preconditions"];
        let differs = |field: &str| {
            !preconditions[field].is_null() && preconditions[field] != found["metadata"][field]
        };
        if differs("uid") || differs("resourceVersion") {
            return Err(CONFLICT);
        }
        if !body["dryRun"].is_null() {
            return Ok(());
        }
        if body["propagationPolicy"] == "Orphan" {
            self.orphan_dependents(&found["metadata"]["uid"]);
        }
        if found["metadata"]["deletionTimestamp"].is_null() {
            *self.counts.entry(("delete", key.describe())).or_default() += 1;
            self.deleted.push(key.describe());
        }
        let is_blocked = self.is_removal_blocked(key, &found);
        if key.plural != "pods" && !is_blocked {
            self.remove(key);
            return Ok(());
        }
        if found["metadata"]["deletionTimestamp"].is_null() {
            let mut object = found;
            object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:01Z");
            let owners = self.objects.get(key).map(|(_, owners)| owners.clone());
            self.put(key.clone(), object, owners.unwrap_or_default(), "MODIFIED");
        }
        Ok(())
    }

    fn orphan_dependents(&mut self, uid: &Value) {
        for (key, (mut object, _)) in self.objects.clone() {
            if let Some(Value::Array(owners)) = object.pointer_mut("/metadata/ownerReferences") {
                owners.retain(|owner| owner["uid"] != *uid);
                self.update(&key, object, "garbage-collector");
            }
        }
    }

    /// Whether a finalizer or PVC protection blocks removal.
    fn is_removal_blocked(&self, key: &ObjectKey, object: &Value) -> bool {
        let finalizers = object["metadata"]["finalizers"].as_array();
        finalizers.is_some_and(|finalizers| !finalizers.is_empty())
            || (key.plural == "persistentvolumeclaims" && self.is_pvc_mounted(&key.name))
    }

    /// Whether a Pod mounts the PVC, as checked by `kubernetes.io/pvc-protection`.
    fn is_pvc_mounted(&self, pvc: &str) -> bool {
        self.all()
            .any(|(_, object)| mounted_pvcs(object).any(|used| used == pvc))
    }

    /// Removes an object immediately.
    pub fn remove(&mut self, key: &ObjectKey) {
        let Some((previous, _)) = self.objects.remove(key) else {
            return;
        };
        self.version += 1;
        let mut object = previous.clone();
        object["metadata"]["resourceVersion"] = json!(self.version.to_string());
        self.record_change(key.clone(), "DELETED", (previous, object));
    }

    /// Deletes objects whose owners are all missing or in foreground deletion. Skips PVCs that are
    /// mounted or protected (deploy/25-protection.yaml).
    pub fn collect_garbage(&mut self) {
        let uids: BTreeSet<&str> = self
            .all()
            .filter(|(_, object)| !waits_for_dependents(object))
            .filter_map(|(_, object)| object["metadata"]["uid"].as_str())
            .collect();
        let used: BTreeSet<&str> = self
            .all()
            .flat_map(|(_, object)| mounted_pvcs(object))
            .collect();
        let orphaned = |object: &Value| {
            let owners = object["metadata"]["ownerReferences"].as_array();
            owners.is_some_and(|owners| {
                !owners.is_empty()
                    && owners
                        .iter()
                        .all(|owner| !uids.contains(owner["uid"].as_str().unwrap_or_default()))
            })
        };
        let is_unused = |key: &ObjectKey| {
            key.plural != "persistentvolumeclaims" || !used.contains(key.name.as_str())
        };
        let is_protected =
            |object: &Value| object["metadata"]["labels"]["mysql.katazuke.dev/protected"] == "true";
        // A PVC that was deleted while a Pod mounted it.
        let was_deleted = |key: &ObjectKey, object: &Value| {
            key.plural == "persistentvolumeclaims"
                && !object["metadata"]["deletionTimestamp"].is_null()
        };
        let garbage: Vec<ObjectKey> = self
            .all()
            .filter(|(key, object)| {
                let is_collectable = orphaned(object) && !is_protected(object);
                (is_collectable || was_deleted(key, object)) && is_unused(key)
            })
            .map(|(key, _)| key.clone())
            .collect();
        for key in garbage {
            let _result = self.delete(&key, &Value::Null);
        }
        self.finish_foreground_deletions();
    }

    /// Removes objects in foreground deletion that have no dependents left.
    fn finish_foreground_deletions(&mut self) {
        let has_dependents = |uid: &Value| {
            let mut owners = self.all().flat_map(|(_, object)| {
                object["metadata"]["ownerReferences"]
                    .as_array()
                    .into_iter()
                    .flatten()
            });
            owners.any(|owner| owner["uid"] == *uid)
        };
        let finished: Vec<ObjectKey> = self
            .all()
            .filter(|(_, object)| {
                waits_for_dependents(object) && !has_dependents(&object["metadata"]["uid"])
            })
            .map(|(key, _)| key.clone())
            .collect();
        for key in finished {
            self.remove(&key);
        }
    }
}

pub const FOREGROUND_FINALIZER: &str = "foregroundDeletion";

fn waits_for_dependents(object: &Value) -> bool {
    let finalizers = object["metadata"]["finalizers"].as_array();
    let waits = finalizers.is_some_and(|all| {
        all.iter()
            .any(|finalizer| finalizer == FOREGROUND_FINALIZER)
    });
    waits && !object["metadata"]["deletionTimestamp"].is_null()
}

/// The names of the PVCs that a Pod mounts.
pub fn mounted_pvcs(pod: &Value) -> impl Iterator<Item = &str> {
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
}
