//! Finds out why a PVC is unbound or a Pod's containers have not started. Kubernetes reports
//! provisioning, attach, mount and network failures only in Events. These are polled while an
//! object is pending, at increasing intervals, and quoted without interpretation.

mod sameness;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use tokio::time::Instant;

use super::fetch::Fetched;
use crate::clustering::uses;
use sameness::is_the_same;

/// Most objects are pending only briefly.
const FIRST: Duration = Duration::from_secs(4);
/// Events are too numerous to watch, so they are polled.
const AGAIN: Duration = Duration::from_secs(10);
/// An object may stay pending for days.
const SELDOM: Duration = Duration::from_mins(1);

/// Reasons that recur during volume or network setup whether or not it succeeds.
const ROUTINE: [&str; 5] = [
    "ExternalProvisioning",
    "Provisioning",
    "SandboxChanged",
    "WaitForFirstConsumer",
    "WaitForPodScheduled",
];
/// A routine reason whose message names the provisioner. Quoted if there is no other Event.
const WAITS_FOR_PROVISIONER: &str = "ExternalProvisioning";
/// Indicates a failure although its type is not Warning.
const NO_VOLUME: &str = "FailedBinding";

/// The prefix that client-go adds when it aggregates similar Events.
const COMBINED: &str = "(combined from similar events): ";

/// Event messages by the UID of the involved object.
pub type Quotes = BTreeMap<String, String>;

/// Polls the Events of pending Pods and PVCs.
#[derive(Debug, Default)]
pub(super) struct Untold {
    /// The UIDs pending at the last pass. `since` is when the newest of them was added.
    waiting: BTreeSet<String>,
    since: Option<Instant>,
    next: Option<Instant>,
    quotes: Quotes,
}

impl Untold {
    /// Returns the latest message for each pending object.
    pub(super) fn quotes(&self) -> Quotes {
        self.quotes.clone()
    }

    /// Returns the time until the next poll.
    pub(super) fn pause(&self) -> Option<Duration> {
        let next = self.next?;
        Some(next.saturating_duration_since(Instant::now()))
    }

    /// Lists Events if a poll is due.
    pub(super) async fn ask(&mut self, client: &Client, namespace: &str, fetched: &Fetched) {
        let waiting = waiting(&fetched.pods, &fetched.claims);
        if waiting.is_empty() {
            *self = Self::default();
            return;
        }
        self.quotes.retain(|uid, _| waiting.contains(uid));
        if !self.is_due(&waiting, Instant::now()) {
            return;
        }
        let events: Api<Event> = Api::namespaced(client.clone(), namespace);
        for uid in waiting {
            let about = ListParams::default().fields(&format!("involvedObject.uid={uid}"));
            match events.list(&about).await {
                Ok(told) => match quote(&told.items) {
                    Some(quote) => self.take(uid, quote),
                    None => drop(self.quotes.remove(&uid)),
                },
                // Keep the previous message.
                Err(error) => {
                    tracing::warn!(%error, "failed to list Events of a pending Pod or PVC");
                }
            }
        }
    }

    /// Whether a poll is due. A newly pending object resets the interval.
    fn is_due(&mut self, waiting: &BTreeSet<String>, now: Instant) -> bool {
        if !waiting.is_subset(&self.waiting) {
            let first = now + FIRST;
            self.next = Some(self.next.map_or(first, |next| next.min(first)));
            self.since = Some(now);
        }
        self.waiting.clone_from(waiting);
        let is_due = self.next.is_none_or(|next| now >= next);
        if is_due {
            let waited = self.since.map_or(Duration::ZERO, |since| now - since);
            self.next = Some(now + (waited / 4).clamp(AGAIN, SELDOM));
        }
        is_due
    }

    /// Keeps the previous message if the new one is equivalent, to avoid endless status writes.
    fn take(&mut self, uid: String, quote: String) {
        let former = self.quotes.get(&uid);
        if former.is_none_or(|former| !is_the_same(former, &quote)) {
            self.quotes.insert(uid, quote);
        }
    }
}

/// Returns the UIDs of scheduled Pods with no started container and of unbound PVCs that a Pod
/// uses. Other PVCs are not reported, and often wait for their first consumer by design.
fn waiting(
    pods: &BTreeMap<String, Arc<Pod>>,
    claims: &BTreeMap<String, Arc<PersistentVolumeClaim>>,
) -> BTreeSet<String> {
    let pending = |claim: &&Arc<PersistentVolumeClaim>| {
        let phase = claim.status.as_ref().and_then(|s| s.phase.as_deref());
        phase == Some("Pending")
    };
    let is_used = |name: &str| pods.values().any(|pod| uses(pod, name));
    let claims = claims.iter().filter(|(name, _)| is_used(name));
    let claims = claims.map(|(_, claim)| claim).filter(pending);
    let claims = claims.filter_map(|claim| claim.uid());
    let pods = pods.values().filter(|pod| !has_begun(pod));
    claims.chain(pods.filter_map(|pod| pod.uid())).collect()
}

fn has_begun(pod: &Pod) -> bool {
    let has_node = pod.spec.as_ref().is_some_and(|s| s.node_name.is_some());
    let status = pod.status.iter();
    let mut containers = status.flat_map(|status| {
        let init = status.init_container_statuses.iter().flatten();
        init.chain(status.container_statuses.iter().flatten())
    });
    !has_node
        || containers.any(|container| {
            let state = container.state.as_ref();
            state.is_some_and(|state| state.running.is_some() || state.terminated.is_some())
        })
}

/// Returns the message of the newest non-routine Event if it indicates a failure.
fn quote(events: &[Event]) -> Option<String> {
    let mut events: Vec<&Event> = events.iter().collect();
    events.sort_by_key(|event| std::cmp::Reverse(at(event)));
    let is = |event: &Event, reason: &str| event.reason.as_deref() == Some(reason);
    let newest = events
        .iter()
        .find(|event| !ROUTINE.iter().any(|routine| is(event, routine)));
    let telling = match newest {
        Some(event) => {
            (event.type_.as_deref() == Some("Warning") || is(event, NO_VOLUME)).then_some(event)?
        }
        None => events
            .iter()
            .find(|event| is(event, WAITS_FOR_PROVISIONER))?,
    };
    let message = telling.message.as_deref()?;
    let words = message.strip_prefix(COMBINED).unwrap_or(message);
    let words = words.split_whitespace();
    Some(words.collect::<Vec<_>>().join(" "))
}

fn at(event: &Event) -> Option<Timestamp> {
    let series = event.series.as_ref();
    let series = series.and_then(|series| series.last_observed_time.as_ref());
    [
        series.map(|time| time.0),
        event.event_time.as_ref().map(|time| time.0),
        event.last_timestamp.as_ref().map(|time| time.0),
    ]
    .into_iter()
    .flatten()
    .max()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn events(all: &[(&str, &str, &str)]) -> Vec<Event> {
        let all = all.iter().enumerate();
        let event = |(second, (kind, reason, message)): (usize, &(&str, &str, &str))| {
            serde_json::from_value(json!({
                "metadata": {}, "involvedObject": {}, "type": kind, "reason": reason,
                "message": message, "lastTimestamp": format!("2026-01-01T00:00:{second:02}Z"),
            }))
            .unwrap()
        };
        all.map(event).collect()
    }

    #[test]
    fn a_provisioner_that_refuses_is_quoted_whatever_is_repeated_meanwhile() {
        let refused = ("Warning", "ProvisioningFailed", "no space\n left");
        let told = events(&[
            refused,
            ("Normal", "Provisioning", "again"),
            (
                "Normal",
                "ExternalProvisioning",
                "waiting for disks.example",
            ),
        ]);
        assert_eq!(quote(&told).as_deref(), Some("no space left"));
        assert_eq!(
            quote(&told[1..]).as_deref(),
            Some("waiting for disks.example")
        );
        assert_eq!(quote(&told[1..2]), None);
    }

    #[test]
    fn a_warning_that_something_newer_has_overtaken_is_not_quoted() {
        let mount = ("Warning", "FailedMount", "secret \"x\" not found");
        assert_eq!(
            quote(&events(&[("Normal", "Scheduled", "to n"), mount])).as_deref(),
            Some("secret \"x\" not found")
        );
        let pulls = ("Normal", "Pulling", "Pulling image");
        assert_eq!(quote(&events(&[mount, pulls])), None);
    }

    /// The kubelet repeats this Event every few seconds with a new sandbox id.
    #[test]
    fn a_network_that_is_not_there_is_quoted_once_however_often_it_is_tried() {
        let failed = |sandbox: &str| {
            format!(
                "Failed to create pod sandbox: rpc error: code = Unknown desc = failed to setup network for sandbox \"{sandbox}\": plugin type=\"calico\" failed (add): stat /var/lib/calico/nodename: no such file or directory"
            )
        };
        let first = failed("8d7c2a4b1e9f60357d1c4b8a2e6f90135b7d9c1e3f5a7082946b8d0f2c4e6a81");
        let next = failed("f01e3d5c7b9a28463a5c7e9012b4d6f8e0c2a4b6d8f1033557799bbddff02244");
        let combined = format!("{COMBINED}{next}");
        let changed = "Pod sandbox changed, it will be killed and re-created.";
        let told = events(&[
            ("Warning", "FailedCreatePodSandBox", &first),
            ("Warning", "FailedCreatePodSandBox", &combined),
            ("Normal", "SandboxChanged", changed),
        ]);
        assert_eq!(quote(&told).as_ref(), Some(&next));
        let mut untold = Untold::default();
        let mut said = |quote: &str| {
            untold.take("p".to_owned(), quote.to_owned());
            untold.quotes()["p"].clone()
        };
        assert_eq!(said(&first), first);
        assert_eq!(said(&next), first);
        assert_eq!(said("no space left"), "no space left");
    }

    #[test]
    fn what_waits_for_long_is_asked_for_seldom_and_a_newcomer_as_soon_as_ever() {
        let all = |uids: &[&str]| uids.iter().map(|uid| (*uid).to_owned()).collect();
        let mut untold = Untold::default();
        let begun = Instant::now();
        let mut asked = |uids: &BTreeSet<String>, seconds: std::ops::Range<u64>| -> Vec<u64> {
            let is_due = |second: &u64| untold.is_due(uids, begun + Duration::from_secs(*second));
            seconds.filter(is_due).collect()
        };
        let one = all(&["a"]);
        assert_eq!(asked(&one, 0..60), [4, 14, 24, 34, 44, 55]);
        assert_eq!(asked(&one, 1000..1121), [1000, 1060, 1120]);
        assert_eq!(asked(&all(&["a", "b"]), 1121..1140), [1125, 1135]);
    }

    fn pod(node: Option<&str>, state: &Value) -> Pod {
        serde_json::from_value(json!({
            "metadata": {"uid": "p"}, "spec": {"containers": [], "nodeName": node},
            "status": {"containerStatuses": [{
                "name": "mysqld", "image": "", "imageID": "", "ready": false,
                "restartCount": 0, "state": state,
            }]},
        }))
        .unwrap()
    }

    #[test]
    fn only_what_waits_is_asked_for() {
        let creating = json!({"waiting": {"reason": "ContainerCreating"}});
        assert!(!has_begun(&pod(Some("node-1"), &creating)));
        assert!(has_begun(&pod(Some("node-1"), &json!({"running": {}}))));
        assert!(has_begun(&pod(None, &creating)));
        let claim = |phase: &str| -> Arc<PersistentVolumeClaim> {
            let claim = json!({"metadata": {"uid": phase}, "status": {"phase": phase}});
            Arc::new(serde_json::from_value(claim).unwrap())
        };
        let claims = ["Bound", "Pending"].map(|phase| (phase.to_owned(), claim(phase)));
        let claims = claims.into();
        assert_eq!(waiting(&BTreeMap::new(), &claims), BTreeSet::new());
        let mut pod = pod(None, &creating);
        let volume = |claim| json!({"name": claim, "persistentVolumeClaim": {"claimName": claim}});
        let volumes = json!([volume("Bound"), volume("Pending")]);
        pod.spec.as_mut().unwrap().volumes = serde_json::from_value(volumes).unwrap();
        let pods = BTreeMap::from([("shop-0".to_owned(), Arc::new(pod))]);
        assert_eq!(
            waiting(&pods, &claims),
            BTreeSet::from(["Pending".to_owned()])
        );
    }
}
