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
        all.map(|(place, (object, owners))| (place.clone(), object.clone(), owners.clone()))
            .collect()
    }

    /// Loads a snapshot and resets the history.
    pub fn restore(&mut self, objects: Vec<StoredObject>) {
        for (place, object, owners) in objects {
            let version = object["metadata"]["resourceVersion"]
                .as_str()
                .and_then(|version| version.parse().ok())
                .unwrap_or(0);
            self.version = self.version.max(version);
            self.objects.insert(place, (object, owners));
        }
        let at = Instant::now();
        let begun = self.objects.iter().map(|(place, (object, _))| Change {
            version: self.version,
            at,
            key: place.clone(),
            kind: "ADDED",
            object: object.clone(),
            previous: Value::Null,
        });
        self.history = begun.collect();
        self.compacted = self.version;
    }

    pub fn version(&self) -> u64 {
        self.version
    }

    pub fn get(&self, place: &ObjectKey) -> Option<&Value> {
        self.objects.get(place).map(|(object, _)| object)
    }

    pub fn all(&self) -> impl Iterator<Item = (&ObjectKey, &Value)> {
        self.objects
            .iter()
            .map(|(place, (object, _))| (place, object))
    }

    pub fn find(&self, plural: &str, name: &str) -> Option<&ObjectKey> {
        let is = |place: &&ObjectKey| place.plural == plural && place.name == name;
        self.objects.keys().find(is)
    }

    /// The objects as they were at a version.
    pub fn objects_at(&self, version: u64, of: &ObjectKey) -> BTreeMap<&ObjectKey, &Value> {
        let mut then = BTreeMap::new();
        let past = self
            .history
            .iter()
            .filter(|change| change.version <= version);
        for change in past.filter(|change| of.matches(&change.key)) {
            if change.kind == "DELETED" {
                then.remove(&change.key);
            } else {
                then.insert(&change.key, &change.object);
            }
        }
        then
    }

    /// Creates an object.
    pub fn create(
        &mut self,
        place: ObjectKey,
        mut object: Value,
        by: &str,
    ) -> Result<Value, StatusError> {
        if self.objects.contains_key(&place) {
            return Err((409, "AlreadyExists"));
        }
        if let Some(admission) = self.admission {
            admission(&place.plural, &mut object);
        }
        let uid = format!("uid-{}", self.version + 1);
        let metadata = &mut object["metadata"];
        metadata["namespace"] = json!(place.namespace);
        metadata["generation"] = json!(1);
        if metadata["creationTimestamp"].is_null() {
            metadata["creationTimestamp"] = json!("2026-01-01T00:00:00Z");
        }
        if metadata["uid"].is_null() {
            metadata["uid"] = json!(uid);
        }
        let mut owners = ManagedFields::default();
        owners.update(&Value::Null, &object, by);
        *self.counts.entry(("create", place.describe())).or_default() += 1;
        Ok(self.put(place, object, owners, "ADDED"))
    }

    /// Replaces an object. An identical object causes no change.
    pub fn update(&mut self, place: &ObjectKey, object: Value, by: &str) -> Option<Value> {
        let (former, mut owners) = self.objects.get(place).cloned()?;
        owners.update(&former, &object, by);
        Some(self.change(place, &former, object, owners))
    }

    /// Server-side apply.
    pub fn apply(
        &mut self,
        place: &ObjectKey,
        wanted: &Value,
        by: &str,
        force: bool,
    ) -> Result<Value, Vec<(String, String)>> {
        let (former, mut owners) = self.objects.get(place).cloned().unwrap_or_default();
        let mut object = owners.apply(&former, wanted, by, force)?;
        if let Some(admission) = self.admission {
            admission(&place.plural, &mut object);
        }
        Ok(self.change(place, &former, object, owners))
    }

    fn change(
        &mut self,
        place: &ObjectKey,
        former: &Value,
        mut object: Value,
        owners: ManagedFields,
    ) -> Value {
        if former["spec"] != object["spec"] {
            let generation = former["metadata"]["generation"].as_u64().unwrap_or(0);
            object["metadata"]["generation"] = json!(generation + 1);
        }
        object["metadata"]["resourceVersion"] = former["metadata"]["resourceVersion"].clone();
        if *former == object {
            self.objects.insert(place.clone(), (object.clone(), owners));
            return object;
        }
        let held = self.is_removal_blocked(place, &object);
        let deleting = !object["metadata"]["deletionTimestamp"].is_null();
        let stored = self.put(place.clone(), object, owners, "MODIFIED");
        if deleting && !held && place.plural != "pods" {
            self.remove(place);
        }
        stored
    }

    fn put(
        &mut self,
        place: ObjectKey,
        mut object: Value,
        owners: ManagedFields,
        kind: &'static str,
    ) -> Value {
        self.version += 1;
        object["metadata"]["resourceVersion"] = json!(self.version.to_string());
        let stored = (object.clone(), owners);
        let former = self.objects.insert(place.clone(), stored);
        let former = former.map_or(Value::Null, |(former, _)| former);
        self.record_change(place, kind, (former, object.clone()));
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
    pub fn delete(&mut self, place: &ObjectKey, body: &Value) -> Result<(), StatusError> {
        let found = self.get(place).cloned().ok_or(NOT_FOUND)?;
        let asked = &body["preconditions"];
        let other =
            |field: &str| !asked[field].is_null() && asked[field] != found["metadata"][field];
        if other("uid") || other("resourceVersion") {
            return Err(CONFLICT);
        }
        if found["metadata"]["deletionTimestamp"].is_null() {
            *self.counts.entry(("delete", place.describe())).or_default() += 1;
            self.deleted.push(place.describe());
        }
        let held = self.is_removal_blocked(place, &found);
        if place.plural != "pods" && !held {
            self.remove(place);
            return Ok(());
        }
        if found["metadata"]["deletionTimestamp"].is_null() {
            let mut object = found;
            object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:01Z");
            let owners = self.objects.get(place).map(|(_, owners)| owners.clone());
            self.put(
                place.clone(),
                object,
                owners.unwrap_or_default(),
                "MODIFIED",
            );
        }
        Ok(())
    }

    /// Whether a finalizer or PVC protection blocks removal.
    fn is_removal_blocked(&self, place: &ObjectKey, object: &Value) -> bool {
        let finalizers = object["metadata"]["finalizers"].as_array();
        finalizers.is_some_and(|finalizers| !finalizers.is_empty())
            || (place.plural == "persistentvolumeclaims" && self.is_pvc_mounted(&place.name))
    }

    /// Whether a Pod mounts the PVC, as checked by `kubernetes.io/pvc-protection`.
    fn is_pvc_mounted(&self, claim: &str) -> bool {
        self.all()
            .any(|(_, object)| mounted_pvcs(object).any(|used| used == claim))
    }

    /// Removes an object immediately.
    pub fn remove(&mut self, place: &ObjectKey) {
        let Some((former, _)) = self.objects.remove(place) else {
            return;
        };
        self.version += 1;
        let mut object = former.clone();
        object["metadata"]["resourceVersion"] = json!(self.version.to_string());
        self.record_change(place.clone(), "DELETED", (former, object));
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
        let free = |place: &ObjectKey| {
            place.plural != "persistentvolumeclaims" || !used.contains(place.name.as_str())
        };
        let is_protected =
            |object: &Value| object["metadata"]["labels"]["mysql.katazuke.dev/protected"] == "true";
        // Deleted while a Pod used it.
        let was_deleted = |place: &ObjectKey, object: &Value| {
            place.plural == "persistentvolumeclaims"
                && !object["metadata"]["deletionTimestamp"].is_null()
        };
        let gone: Vec<ObjectKey> = self
            .all()
            .filter(|(place, object)| {
                let goes = orphaned(object) && !is_protected(object);
                (goes || was_deleted(place, object)) && free(place)
            })
            .map(|(place, _)| place.clone())
            .collect();
        for place in gone {
            let _marked_or_gone = self.delete(&place, &Value::Null);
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
        let ended: Vec<ObjectKey> = self
            .all()
            .filter(|(_, object)| {
                waits_for_dependents(object) && !has_dependents(&object["metadata"]["uid"])
            })
            .map(|(place, _)| place.clone())
            .collect();
        for place in ended {
            self.remove(&place);
        }
    }
}

pub const FOREGROUND_FINALIZER: &str = "foregroundDeletion";

fn waits_for_dependents(object: &Value) -> bool {
    let finalizers = object["metadata"]["finalizers"].as_array();
    let waits = finalizers.is_some_and(|all| all.iter().any(|one| one == FOREGROUND_FINALIZER));
    waits && !object["metadata"]["deletionTimestamp"].is_null()
}

/// The names of the PVCs that a Pod mounts.
pub fn mounted_pvcs(pod: &Value) -> impl Iterator<Item = &str> {
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
}
