//! Runs hack/argo-sync on a directory that stands for the Git repository.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use e2e::{BackgroundClient, ClusterFixture, test_bed};
use serde_json::{Value, json};
use testbed::host::{project_root, run};
use testbed::tools;

pub(super) fn health_checks() -> PathBuf {
    project_root().join("examples/argo-cd/argocd-cm.yaml")
}

pub(super) struct Engine {
    /// Holds the program and one file per application.
    folder: tempfile::TempDir,
    process: Option<BackgroundClient>,
    revision: u32,
    committed: BTreeMap<String, u32>,
    printed_lines: usize,
    states: BTreeMap<String, Value>,
}

impl Engine {
    pub(super) fn build() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut go = tools::ARGO_SYNC.go("build").unwrap();
        // Optimization would take minutes.
        go.args(["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w", "-o"]);
        run(go.arg(folder.path())).unwrap();
        Self {
            folder,
            process: None,
            revision: 0,
            committed: BTreeMap::new(),
            printed_lines: 0,
            states: BTreeMap::new(),
        }
    }

    fn path(&self, file: impl AsRef<Path>) -> PathBuf {
        self.folder.path().join(file)
    }

    pub(super) fn start(&mut self) {
        let mut command = Command::new(self.path("argo-sync"));
        command.env("KUBECONFIG", test_bed().cluster.kubeconfig());
        command.arg(health_checks()).arg(self.folder.path());
        self.process = Some(BackgroundClient::start(&mut command, ""));
        self.printed_lines = 0;
        self.states.clear();
    }

    pub(super) fn stop(&mut self) {
        self.process = None;
    }

    /// `options` has the namespace, the tracking method and the sync options.
    pub(super) fn commit(&mut self, name: &str, options: &Value, manifests: &str) {
        self.revision += 1;
        self.committed.insert(name.to_owned(), self.revision);
        let mut source = options.clone();
        source["revision"] = json!(self.revision);
        source["manifests"] = json!(manifests);
        std::fs::write(self.path("draft"), source.to_string()).unwrap();
        std::fs::rename(self.path("draft"), self.path(format!("{name}.json"))).unwrap();
    }

    /// Deletes the applications with cascade, and waits until their resources are gone.
    pub(super) fn delete(&mut self, about: &ClusterFixture, names: &[&str]) {
        for name in names {
            self.committed.remove(*name);
            std::fs::remove_file(self.path(format!("{name}.json"))).unwrap();
        }
        about.poll_until("the applications to be deleted", || {
            self.read_states();
            names
                .iter()
                .all(|it| self.states[*it]["phase"] == "Deleted")
        });
    }

    /// Waits until every application is Synced and Healthy at its last commit.
    pub(super) fn wait_until_synced(&mut self, about: &ClusterFixture) {
        about.poll_with_timeout(300, "the applications to be Synced and Healthy", || {
            self.read_states();
            self.committed.iter().all(|(name, revision)| {
                self.states.get(name).is_some_and(|state| {
                    state["revision"] == *revision
                        && state["phase"] != "Running"
                        && state["outOfSync"].is_null()
                        && state["health"]["status"] == "Healthy"
                })
            })
        });
    }

    /// Prints the new states and returns their number. None may show drift, pruning or a failure.
    pub(super) fn read_states(&mut self) -> usize {
        let output = self.process.as_mut().unwrap().output();
        let before = self.printed_lines;
        let lines = output.split_inclusive('\n').skip(before);
        for line in lines.filter(|line| line.ends_with('\n')) {
            print!("{line}");
            self.printed_lines += 1;
            let state: Value = serde_json::from_str(line).unwrap();
            assert!(
                state["selfHeals"] == 0
                    && state["pruned"].is_null()
                    && state["health"]["status"] != "Degraded"
                    && !matches!(state["phase"].as_str(), Some("Failed" | "Error")),
                "{state:#}"
            );
            let name = state["application"].as_str().unwrap().to_owned();
            self.states.insert(name, state);
        }
        self.printed_lines - before
    }
}
