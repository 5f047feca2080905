//! Controls the comparison of the instances. The agents must have a topology.

use wire::comparison::{PATH_SETTINGS, Settings, State};

use super::Cluster;

impl Cluster {
    pub async fn configure_comparison(&self, settings: Settings) {
        for instance in &self.instances {
            let body = serde_json::to_vec(&settings).unwrap();
            instance.call(PATH_SETTINGS, body).await;
        }
    }

    /// Tells the primary that a switchover begins.
    pub async fn begin_transition(&self, primary: usize) {
        self.topology.lock().unwrap().as_mut().unwrap().transition = Some("s1".to_owned());
        self.increment_version();
        self.execute(primary, wire::Command::Peers).await;
    }

    /// Runs `agent compare --instances`, and returns its exit code and output.
    pub async fn compare_instances(&self, ordinal: usize) -> (i32, String) {
        let instance = &self.instances[ordinal];
        let mut command = tokio::process::Command::new(instance.program());
        command.args(["agent", "compare", "--instances", "--run-dir"]);
        let output = command
            .arg(instance.path("run"))
            .kill_on_drop(true)
            .output();
        let output = tokio::time::timeout(20 * super::WAIT_TIMEOUT, output)
            .await
            .unwrap()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.code().unwrap(), text.unwrap())
    }

    pub async fn wait_for_comparison(
        &self,
        ordinal: usize,
        what: &str,
        wanted: impl Fn(&State) -> bool,
    ) -> State {
        let state = self.wait_for_state(ordinal, what, |it| {
            it.comparison.as_deref().is_some_and(&wanted)
        });
        *state.await.comparison.unwrap()
    }
}
