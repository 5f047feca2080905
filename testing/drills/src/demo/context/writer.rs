//! The workload as a `katazuke verify` Pod. Its log carries the history of writes
//! and, at the end, the result of checking them on every instance.

use std::time::{Duration, Instant};

use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use manifests::names;
use serde::Deserialize;
use serde_json::json;

use super::{Run, install, pods};
use crate::demo::measure::Workload;
use testbed::harness::{HarnessError, WaitOptions};
use testbed::terminal::Terminal;
use testbed::workload::{DurabilityCheck, WorkloadError, WriteHistory};

const POD: &str = "writer";
/// Each poll transfers the whole log.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The Pod's grace period, in which it reads back from all instances.
const VERIFY_SECONDS_MAX: u64 = 300;
/// The low rate keeps the log below the kubelet's default rotation size for about 10 minutes.
const COMMAND: &str = "/usr/bin/katazuke verify --user=app --schema=app \
    --password-file=/app/password --seconds=3600 --rate=20 --settle-seconds=120 \
    --history=/dev/stdout --output=json --keep --logins";

pub(super) struct WriterPod<'a> {
    run: &'a Run<'a>,
    instances: Vec<String>,
    history: WriteHistory,
    next_poll: Instant,
}

/// The counts in the JSON report of `katazuke verify`.
#[derive(Deserialize)]
struct Report {
    attempted: usize,
    ok: usize,
    unknown: usize,
    recovered: usize,
}

impl<'a> WriterPod<'a> {
    pub(super) fn start(run: &'a Run<'a>, terminal: &mut Terminal) -> Result<Self, HarnessError> {
        let namespace = &run.name.namespace;
        let cluster = &run.name.name;
        let instances = run.harness.pods(&run.name)?;
        let instances: Vec<_> = instances.iter().map(ResourceExt::name_any).collect();
        let domain = format!("{}.{namespace}.svc", names::headless_service(cluster));
        let mut hosts = vec![format!(
            "--host={}",
            names::primary_host(namespace, cluster)
        )];
        hosts.extend(
            instances
                .iter()
                .map(|pod| format!("--instance={pod}.{domain}")),
        );
        let command: Vec<_> = COMMAND.split_whitespace().collect();
        let mut pod = pods::manifest(run, POD, &run.options.image, &command);
        let spec = &mut pod["spec"];
        let secret = json!({"secretName": names::app_secret(cluster)});
        spec["terminationGracePeriodSeconds"] = json!(VERIFY_SECONDS_MAX);
        spec["volumes"] = json!([{"name": "app", "secret": secret}]);
        spec["containers"][0]["volumeMounts"] = json!([{"name": "app", "mountPath": "/app"}]);
        spec["containers"][0]["args"] = json!(hosts);
        install::create(run, pod)?;
        let service = names::primary_service(cluster);
        terminal.log(&format!(
            "created Pod {POD}: four clients and a probe use Service {service}"
        ));
        Ok(Self {
            run,
            instances,
            history: WriteHistory::default(),
            next_poll: Instant::now(),
        })
    }

    /// Fails unless every instance has every acknowledged write.
    pub(super) fn stop_and_verify(
        mut self,
        terminal: &mut Terminal,
    ) -> Result<(WriteHistory, DurabilityCheck), HarnessError> {
        let run = self.run;
        terminal.log("stopping the writer and reading back from every instance");
        // Unlike a deletion, an expired deadline sends SIGTERM and keeps the Pod and its log.
        let expire = Patch::Merge(json!({"spec": {"activeDeadlineSeconds": 1}}));
        run.harness.api_request(
            "stop the writer",
            pods::api(run).patch(POD, &PatchParams::default(), &expire),
        )?;
        let wait = WaitOptions {
            what: "the writer's report",
            seconds_max: VERIFY_SECONDS_MAX + 60,
        };
        let (exit, log) = pods::wait_for_exit(run, POD, &wait, terminal)?;
        let verdict = verdict(exit.exit_code, &log)?;
        extend(&mut self.history, &log)?;
        let history = self
            .history
            .require_complete()
            .map_err(WorkloadError::from)?;
        let instances = self.instances.join(", ");
        terminal.log(&format!("every acknowledged write is on {instances}"));
        Ok((history, verdict))
    }
}

impl Workload for WriterPod<'_> {
    fn history(&mut self) -> Result<&WriteHistory, HarnessError> {
        if Instant::now() >= self.next_poll {
            let state = pods::state(self.run, POD)?;
            if let Some(exit) = &state.terminated {
                let problem = format!("ended early with {}", pods::describe(exit));
                return Err(pods::failure(POD, problem));
            }
            if state.running.is_some() {
                extend(&mut self.history, &pods::log(self.run, POD)?)?;
            }
            self.next_poll = Instant::now() + POLL_INTERVAL;
        }
        Ok(&self.history)
    }
}

/// Stops the writer without the final read, which would delay the deletion of the namespace.
pub(super) async fn abort(run: &Run<'_>) -> Result<(), kube::Error> {
    let parameters = kube::api::DeleteParams::default().grace_period(1);
    pods::api(run).delete(POD, &parameters).await.map(drop)
}

fn is_history(line: &str) -> bool {
    line.starts_with("{\"line\":")
}

/// Adds the part of the whole log that `history` does not have yet.
fn extend(history: &mut WriteHistory, log: &str) -> Result<(), HarnessError> {
    let lines: String = log
        .split_inclusive('\n')
        .filter(|line| is_history(line))
        .collect();
    let offset = usize::try_from(history.bytes_consumed()).unwrap_or(usize::MAX);
    let new = lines.get(offset..).ok_or_else(|| {
        let problem = "the log was rotated, so the history of writes is incomplete. \
                       Increase the kubelet's containerLogMaxSize";
        pods::failure(POD, problem.to_owned())
    })?;
    Ok(history.parse_chunk(new).map_err(WorkloadError::from)?)
}

/// Exit code 0 means that all instances were read and no write is lost or unexpected.
fn verdict(exit_code: i32, log: &str) -> Result<DurabilityCheck, HarnessError> {
    let output: String = log
        .split_inclusive('\n')
        .filter(|line| !is_history(line))
        .collect();
    let (0, Some(start)) = (exit_code, output.find("{\n")) else {
        let problem = format!("verification failed with exit code {exit_code}:\n{output}");
        return Err(pods::failure(POD, problem));
    };
    let report = Report::deserialize(&mut serde_json::Deserializer::from_str(&output[start..]))?;
    Ok(DurabilityCheck {
        attempted: report.attempted,
        acknowledged: report.ok,
        unknown: report.unknown,
        recovered: report.recovered,
        ..DurabilityCheck::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = r#"writing to shop-primary
{"line":"Begin","wall_micros":5}
{"line":"Attempt","id":7,"client":1,"started_micros":1,"ended_micros":2,"answer":{"kind":"Acknowledged","server":"a"}}
writing ends
{"line":"End","attempts":1}
{
  "attempted": 1, "ok": 1, "unknown": 0, "recovered": 0
}
"#;

    #[test]
    fn a_growing_log_is_read_once_and_rotation_is_an_error() {
        let mut history = WriteHistory::default();
        for end in 0..=LOG.len() {
            extend(&mut history, &LOG[..end]).unwrap();
        }
        assert!(extend(&mut history, "").is_err());
        assert_eq!(history.require_complete().unwrap().attempts.len(), 1);
    }

    #[test]
    fn only_exit_code_zero_with_a_report_passes() {
        assert_eq!(verdict(0, LOG).unwrap().acknowledged, 1);
        for (exit_code, log) in [(3, LOG), (4, LOG), (137, ""), (0, "")] {
            assert!(verdict(exit_code, log).is_err(), "{exit_code}");
        }
    }
}
