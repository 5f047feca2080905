//! Assertions on the status, Events and `kubectl katazuke explain`.

use std::path::PathBuf;
use std::process::Command;

use testbed::host::run;
use testbed::image::{self, BuildProfile};

use crate::{ClusterFixture, REPORT_SECONDS_MAX, test_bed};

/// The executable that kubectl looks up in `PATH`.
const PLUGIN: &str = "kubectl-katazuke";

impl ClusterFixture {
    /// Waits until `status.why` and `kubectl katazuke explain` contain all `words`. Returns
    /// `status.why`.
    pub fn wait_for_explanation(&self, words: &[&str]) -> String {
        let what = format!("status.why of {} to name {words:?}", self.name);
        let snapshot = self.wait(&what, REPORT_SECONDS_MAX, |snapshot| {
            words.iter().all(|word| snapshot.message().contains(word))
        });
        println!("{}", snapshot.summary());
        let sentence = snapshot.message().to_owned();
        // It shows this very moment, in which an order may be on its way.
        let what = format!(
            "kubectl katazuke explain of {} to name {words:?}",
            self.name
        );
        self.wait(&what, REPORT_SECONDS_MAX, |_| {
            let told = self.run_plugin("explain");
            let (_, outcome) = told.split_once("---\n").expect(&told);
            words.iter().all(|word| outcome.contains(word))
        });
        sentence
    }

    /// Waits for an Event whose reason and message together contain all `words`.
    pub fn wait_for_event(&self, words: &[&str]) {
        self.wait_for_entry("events", ".items", words);
    }

    /// Waits for an entry of `status.warnings` whose reason and message contain all `words`.
    pub fn wait_for_warning(&self, words: &[&str]) {
        let cluster = format!("mysqlcluster/{}", self.name.name);
        self.wait_for_entry(&cluster, ".status.warnings", words);
    }

    fn wait_for_entry(&self, resource: &str, list: &str, words: &[&str]) {
        let output =
            format!(r#"jsonpath={{range {list}[*]}}{{.reason}} {{.message}}{{"\n"}}{{end}}"#);
        self.poll_until(
            &format!("{list} of {resource} to contain {words:?}"),
            || {
                let entries = self.kubectl(&["get", resource, "--output", &output]);
                entries
                    .lines()
                    .any(|entry| words.iter().all(|word| entry.contains(word)))
            },
        );
    }

    /// Runs [`Self::plugin_command`] and returns its output.
    pub fn run_plugin(&self, command: &str) -> String {
        run(&mut self.plugin_command(command)).unwrap()
    }

    /// `kubectl katazuke <command> <cluster>`, as a user types it: kubectl itself finds
    /// the plugin.
    pub fn plugin_command(&self, command: &str) -> Command {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = [plugin_directory()]
            .into_iter()
            .chain(std::env::split_paths(&path));
        let path = std::env::join_paths(folders).unwrap();
        let mut kubectl: Command = test_bed().cluster.kubectl_command();
        kubectl
            .env("PATH", path)
            .arg("katazuke")
            .args(command.split(' '))
            .arg(&self.name.name)
            .args(["--namespace", &self.name.namespace]);
        kubectl
    }
}

/// The plugin as a process of its own, which can be killed.
pub fn plugin() -> Command {
    let program = std::env::var_os("KATAZUKE_PLUGIN").map(PathBuf::from);
    let mut command = Command::new(program.unwrap_or_else(|| plugin_directory().join(PLUGIN)));
    command.envs(test_bed().cluster.environment());
    command
}

/// The folder that contains the plugin.
pub(crate) fn plugin_directory() -> PathBuf {
    let folder = image::binary_dir(BuildProfile::Debug);
    assert!(
        folder.join(PLUGIN).exists(),
        "the plugin is not built: cargo build --workspace --bin {PLUGIN}"
    );
    folder
}
