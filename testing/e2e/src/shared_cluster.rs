//! A three-instance cluster that the tests of one module use in turn.

use std::net::Ipv4Addr;
use std::sync::{Mutex, PoisonError};

use serde_json::{Value, json};
use testbed::harness::{AdminSession, AgentPasswordWatcher, StatusSnapshot, pod_address};

use crate::{ClusterFixture, test_bed};

/// The first test creates the cluster, and the last one deletes it. After a partial run, the next
/// run reuses it.
#[derive(Debug)]
pub struct SharedCluster {
    name: &'static str,
    module_source: &'static str,
    spec: fn() -> Value,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    cluster: Option<(ClusterFixture, AgentPasswordWatcher)>,
    passed_tests: usize,
}

impl SharedCluster {
    /// Store the result in a static named `SHARED`. Its uses in `module_source` are counted to
    /// identify the last test.
    pub const fn new(name: &'static str, module_source: &'static str) -> Self {
        let state = Mutex::new(State {
            cluster: None,
            passed_tests: 0,
        });
        Self {
            name,
            module_source,
            spec: || json!({"replicas": 3}),
            state,
        }
    }

    /// Replaces the overrides with which the cluster is created.
    #[must_use]
    pub const fn with_spec(mut self, spec: fn() -> Value) -> Self {
        self.spec = spec;
        self
    }

    /// Runs a test, which must leave the cluster healthy.
    pub fn run(&self, test: impl FnOnce(&Topology<'_>)) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let State {
            cluster: slot,
            passed_tests,
        } = &mut *state;
        let (cluster, passwords) = slot.get_or_insert_with(|| {
            // The watcher must be running when mysqld starts.
            let passwords = AgentPasswordWatcher::start();
            (ClusterFixture::create(self.name, &(self.spec)()), passwords)
        });
        let primary = wait_until_no_problems(cluster)
            .primary()
            .unwrap()
            .to_owned();
        let pods = cluster.pods().into_iter().map(|(pod, _)| pod);
        test(&Topology {
            cluster,
            passwords,
            replicas: pods.filter(|pod| *pod != primary).collect(),
            primary,
        });
        wait_until_no_problems(cluster);
        *passed_tests += 1;
        if *passed_tests >= self.selected_tests() {
            let uid = cluster.uid();
            cluster.delete();
            cluster.assert_no_leftovers(&uid, false);
            *slot = None;
        }
    }

    /// The number of the cluster's tests that the command line names, or else of all its tests. A
    /// cluster that waited for an unselected test would slow down all later modules.
    fn selected_tests(&self) -> usize {
        let tests = self.module_source.split("test]\nfn ");
        let tests: Vec<_> = tests.filter(|it| it.contains("SHARED.run(")).collect();
        let is_named = |test: &str| {
            std::env::args().any(|filter| {
                let name = filter.rsplit("::").next().unwrap_or_default();
                !name.is_empty() && test.starts_with(name)
            })
        };
        match tests.iter().filter(|it| is_named(it)).count() {
            0 => tests.len(),
            named => named,
        }
    }
}

fn wait_until_no_problems(cluster: &ClusterFixture) -> StatusSnapshot {
    cluster.wait_until("nothing to be wrong", |snapshot| {
        snapshot.is_ready_and_healthy() && !snapshot.message().contains(" · ")
    })
}

/// The shared cluster and its roles at the start of a test.
#[derive(Debug)]
pub struct Topology<'a> {
    pub cluster: &'a ClusterFixture,
    /// The primary's Pod.
    pub primary: String,
    /// The replicas' Pods, sorted by name.
    pub replicas: Vec<String>,
    passwords: &'a AgentPasswordWatcher,
}

impl Topology<'_> {
    /// Opens a privileged session.
    pub fn admin(&self, pod: &str) -> AdminSession<'static> {
        let namespace = &self.cluster.name.namespace;
        test_bed()
            .admin_session(namespace, pod, self.passwords)
            .unwrap()
    }

    /// The Pod's IP address.
    pub fn address(&self, pod: &str) -> Ipv4Addr {
        pod_address(&test_bed().get(&self.cluster.name.namespace, pod).unwrap()).unwrap()
    }
}

/// Undoes a fault on drop. A failed undo shows up in the next health check.
#[derive(Debug)]
pub struct Undo<F: Fn()>(pub F);

impl<F: Fn()> Drop for Undo<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}
