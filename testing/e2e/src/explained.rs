//! Assertions on `status.why` and `kubectl katazuke explain`.

use std::path::PathBuf;
use std::process::Command;

use testbed::host::run;
use testbed::image::{self, Build};

use crate::{Field, SAID_SECONDS_MAX, stage};

/// The executable that kubectl looks up in `PATH`.
const PLUGIN: &str = "kubectl-katazuke";

impl Field {
    /// Waits until `status.why` and `kubectl katazuke explain` contain all `words`. Returns
    /// `status.why`.
    pub fn explains(&self, words: &[&str]) -> String {
        let what = format!("status.why of {} to name {words:?}", self.name);
        let picture = self.wait(&what, SAID_SECONDS_MAX, |picture| {
            words.iter().all(|word| picture.why().contains(word))
        });
        println!("{}", picture.sentence());
        let sentence = picture.why().to_owned();
        // It shows this very moment, in which an order may be on its way.
        let what = format!(
            "kubectl katazuke explain of {} to name {words:?}",
            self.name
        );
        self.wait(&what, SAID_SECONDS_MAX, |_| {
            let told = self.plugin("explain");
            let (_, outcome) = told.split_once("---\n").expect(&told);
            words.iter().all(|word| outcome.contains(word))
        });
        sentence
    }

    /// `kubectl katazuke <command> <cluster>`, as a user types it: kubectl itself finds
    /// the plugin.
    pub fn plugin(&self, command: &str) -> String {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = [programs()].into_iter().chain(std::env::split_paths(&path));
        let path = std::env::join_paths(folders).unwrap();
        let mut kubectl: Command = stage().cluster.kubectl_command();
        kubectl
            .env("PATH", path)
            .args(["katazuke", command, &self.name.name])
            .args(["--namespace", &self.name.namespace]);
        run(&mut kubectl).unwrap()
    }
}

/// The folder that contains the plugin.
fn programs() -> PathBuf {
    let folder = image::programs(Build::Debug);
    assert!(
        folder.join(PLUGIN).exists(),
        "the plugin is not built: cargo build -p {PLUGIN}"
    );
    folder
}
