//! Runs the shell blocks of a guide as a reader would, against a test's cluster.

use std::path::Path;
use std::process::Command;

use fixtures::code_block_with;
use tempfile::TempDir;
use testbed::host::{cargo_command, project_root, run};
use testbed::image::MYSQL;

use crate::diagnostics::plugin_directory;
use crate::{ClusterFixture, Helm, standalone_kubectl, test_bed};

/// A shell that runs `script` in this checkout, with Helm and kubectl for the local cluster.
pub fn shell_in_checkout(script: &str) -> Command {
    let tools = [Helm::V4.command(), standalone_kubectl()];
    let folder = |tool: &Command| Path::new(tool.get_program()).parent().unwrap().to_owned();
    let inherited = std::env::var_os("PATH").unwrap();
    let folders = tools.iter().map(folder);
    let path = std::env::join_paths(folders.chain(std::env::split_paths(&inherited)));
    let mut shell = Command::new("sh");
    shell
        .args(["-ec", script])
        .current_dir(project_root())
        .envs(test_bed().cluster.environment());
    // The variables that Cargo sets for a test would make it rebuild dependencies.
    for (name, value) in cargo_command().get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    shell.env("PATH", path.unwrap());
    shell
}

/// Gives the locally built MySQL image the name of the official one, which the nodes cannot pull.
pub fn substitute_official_mysql_image() {
    let official = "docker.io/library/mysql:9.7";
    test_bed().cluster.tag_image(MYSQL, official).unwrap();
}

/// A page of the manual, and the working directory of its commands.
pub struct Guide {
    text: String,
    directory: TempDir,
}

impl Guide {
    /// The cluster's namespace replaces `db`.
    pub fn new(text: &str, cluster: &ClusterFixture) -> Self {
        Self {
            text: text.replace("-n db", &format!("-n {}", cluster.name.namespace)),
            directory: TempDir::new().unwrap(),
        }
    }

    /// Runs the first shell block that contains `words`, and returns its output.
    pub fn run_block(&self, words: &str) -> String {
        self.run(code_block_with(&self.text, "sh", words))
    }

    /// Runs a script that can use kubectl and the plugin.
    pub fn run(&self, script: &str) -> String {
        let prelude = r#"PATH="$1:$PATH"; kubectl() { "$0" kubectl "$@"; }"#;
        let cluster = &test_bed().cluster;
        let mut shell = Command::new("bash");
        shell.args(["-ec", &format!("{prelude}\n{script}")]);
        shell.arg(cluster.kubectl_command().get_program());
        shell.arg(plugin_directory()).current_dir(&self.directory);
        run(shell.envs(cluster.environment())).unwrap()
    }
}
