//! The production `Backend`, which uses the API server from the kubeconfig.

mod exec;
mod http;
mod terminal;

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;

use api::{GameDay, GameDayRun, MySQLCluster};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret};
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, LogParams, Patch,
    PatchParams, PostParams, Preconditions,
};
use kube::config::KubeConfigOptions;
use kube::{Api, Client, Config, ResourceExt};
use manifests::labels::CLUSTER;
use serde_json::{Value, json};
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::exit::Exit;
use crate::world::{Container, Ended, Input, Kind, LogAsked, Named, World};

/// The field manager recorded in `managedFields` for changes made with the plugin.
const FIELD_MANAGER: &str = "kubectl-katazuke";

pub(crate) struct Connected(Client);

/// Returns the backend and the context's default namespace.
pub(crate) async fn connect(context: Option<&str>) -> Result<(Connected, String), Problem> {
    let options = KubeConfigOptions {
        context: context.map(str::to_owned),
        ..KubeConfigOptions::default()
    };
    let config = match context {
        Some(_) => Config::from_kubeconfig(&options)
            .await
            .map_err(|error| error.to_string()),
        None => Config::infer().await.map_err(|error| error.to_string()),
    };
    let config =
        config.map_err(|error| Problem::failed(format!("failed to load kubeconfig: {error}")))?;
    let namespace = config.default_namespace.clone();
    let client = Client::try_from(config)
        .map_err(|error| Problem::failed(format!("invalid kubeconfig: {error}")))?;
    Ok((Connected(client), namespace))
}

fn problem(doing: &str, of: Named<'_>, error: &kube::Error) -> Problem {
    let Named { namespace, name } = of;
    let what = format!("failed to {doing} {name} in namespace {namespace}");
    let answer = if let kube::Error::Api(status) = error {
        Some(status)
    } else {
        None
    };
    match answer {
        Some(status) if status.code == 404 => Problem::not_there(format!("{what}: not found")),
        Some(status) => Problem::failed(format!("{what}: {}", status.message)),
        None => Problem::failed(format!("{what}: {}", with_root_cause(error))),
    }
}

/// The HTTP client reports DNS, TCP and TLS failures alike as "client error (Connect)".
fn with_root_cause(error: &dyn std::error::Error) -> String {
    let message = error.to_string();
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    match causes.last().map(ToString::to_string) {
        Some(cause) if !message.contains(&cause) => format!("{message}: {cause}"),
        Some(_) | None => message,
    }
}

/// A 404 response to a list request means that the CRD is not installed.
fn no_game_days(what: &str, namespace: &str, error: &kube::Error) -> Problem {
    let problem = problem(
        "list",
        Named {
            namespace,
            name: what,
        },
        error,
    );
    if problem.exit() == Exit::NotThere {
        let why = "the game day CRDs are not installed; see docs/game-days-install.md";
        return Problem::not_there(why);
    }
    problem
}

impl World for Connected {
    async fn cluster(&self, of: Named<'_>) -> Result<MySQLCluster, Problem> {
        let api: Api<MySQLCluster> = Api::namespaced(self.0.clone(), of.namespace);
        let read = api.get(of.name).await;
        read.map_err(|error| problem("get MySQLCluster", of, &error))
    }

    async fn claims(&self, of: Named<'_>) -> Result<Vec<PersistentVolumeClaim>, Problem> {
        let api: Api<PersistentVolumeClaim> = Api::namespaced(self.0.clone(), of.namespace);
        let ours = ListParams::default().labels(&format!("{CLUSTER}={}", of.name));
        let listed = api.list(&ours).await;
        let listed = listed.map_err(|error| problem("list PVCs of", of, &error))?;
        let mut claims = listed.items;
        claims.sort_by(|a, b| a.metadata.name.cmp(&b.metadata.name));
        Ok(claims)
    }

    async fn events(&self, of: Named<'_>) -> Result<Vec<Event>, Problem> {
        let api: Api<Event> = Api::namespaced(self.0.clone(), of.namespace);
        let listed = api.list(&ListParams::default()).await;
        let listed = listed.map_err(|error| problem("list events of", of, &error))?;
        Ok(listed.items)
    }

    async fn delete(&self, resource: &MySQLCluster) -> Result<(), Problem> {
        let namespace = resource.namespace().unwrap_or_default();
        let api: Api<MySQLCluster> = Api::namespaced(self.0.clone(), &namespace);
        let params = DeleteParams::default().preconditions(Preconditions {
            uid: resource.uid(),
            resource_version: None,
        });
        let name = resource.name_any();
        let of = Named {
            namespace: &namespace,
            name: &name,
        };
        let deleted = api.delete(&name, &params).await;
        deleted
            .map(drop)
            .map_err(|error| problem("delete MySQLCluster", of, &error))
    }

    async fn patch(&self, of: Named<'_>, patch: &Value) -> Result<(), Problem> {
        let api: Api<MySQLCluster> = Api::namespaced(self.0.clone(), of.namespace);
        let params = PatchParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        match api.patch(of.name, &params, &Patch::Merge(patch)).await {
            Ok(_) => Ok(()),
            Err(error) => Err(problem("patch MySQLCluster", of, &error)),
        }
    }

    async fn leader(&self, lease: Named<'_>) -> Result<String, Problem> {
        let api: Api<Lease> = Api::namespaced(self.0.clone(), lease.namespace);
        let found = api.get(lease.name).await;
        let found = found.map_err(|error| problem("get Lease", lease, &error))?;
        let holder = found.spec.and_then(|spec| spec.holder_identity);
        holder.filter(|holder| !holder.is_empty()).ok_or_else(|| {
            let Named { namespace, name } = lease;
            Problem::failed(format!(
                "no operator is the leader: Lease {name} in namespace {namespace} has no holder"
            ))
        })
    }

    async fn exec(
        &self,
        container: Container<'_>,
        command: &[&str],
        stdin: Input<'_>,
        stdout: &mut (dyn AsyncWrite + Unpin),
    ) -> Result<Ended, Problem> {
        exec::run(&self.0, container, command, stdin, stdout).await
    }

    fn has_terminal(&self) -> bool {
        terminal::is_there()
    }

    fn warn(&self, sentence: &str) {
        eprintln!("{sentence}");
    }

    async fn exec_on_terminal(
        &self,
        container: Container<'_>,
        command: &[&str],
    ) -> Result<Ended, Problem> {
        terminal::run(&self.0, container, command).await
    }

    async fn secret(&self, of: Named<'_>) -> Result<BTreeMap<String, String>, Problem> {
        let api: Api<Secret> = Api::namespaced(self.0.clone(), of.namespace);
        let read = api.get(of.name).await;
        let read = read.map_err(|error| problem("get Secret", of, &error))?;
        let data = read.data.unwrap_or_default().into_iter();
        data.map(|(key, bytes)| match String::from_utf8(bytes.0) {
            Ok(text) => Ok((key, text)),
            Err(_) => Err(Problem::failed(format!(
                "key {key} in Secret {} is not valid UTF-8",
                of.name
            ))),
        })
        .collect()
    }

    async fn objects(
        &self,
        kind: Kind,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<Value>, Problem> {
        let (group, version, name, plural) = kind.words();
        let resource =
            ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, name), plural);
        let api: Api<DynamicObject> = Api::namespaced_with(self.0.clone(), namespace, &resource);
        let of = Named {
            namespace,
            name: plural,
        };
        let listed = api.list(&ListParams::default().labels(selector)).await;
        let listed = listed.map_err(|error| problem("list", of, &error))?;
        let values = listed.items.into_iter().map(|mut object| {
            // List items lack `apiVersion` and `kind`.
            object.types = Some(kube::core::TypeMeta {
                api_version: resource.api_version.clone(),
                kind: resource.kind.clone(),
            });
            serde_json::to_value(object)
                .map_err(|error| Problem::failed(format!("failed to serialize {plural}: {error}")))
        });
        values.collect()
    }

    async fn log(&self, container: Container<'_>, asked: LogAsked) -> Result<String, Problem> {
        let LogAsked {
            previous,
            since_seconds,
            lines_max,
        } = asked;
        let api: Api<Pod> = Api::namespaced(self.0.clone(), container.namespace);
        let params = LogParams {
            container: Some(container.name.to_owned()),
            previous,
            since_seconds,
            tail_lines: Some(lines_max),
            timestamps: true,
            ..LogParams::default()
        };
        let read = api.logs(container.pod, &params).await;
        read.map_err(|error| problem("get logs of Pod", container.in_pod(), &error))
    }

    async fn http(&self, pod: Named<'_>, port: u16, path: &str) -> Result<String, Problem> {
        http::get(&self.0, pod, port, path).await
    }

    fn write_new(&self, path: &str, bytes: &[u8]) -> Result<(), Problem> {
        let opened = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path);
        let written = opened.and_then(|mut file| file.write_all(bytes));
        written.map_err(|error| {
            if error.kind() == std::io::ErrorKind::AlreadyExists {
                let why = format!("{path} already exists; choose another file with --to");
                return Problem::refused(why);
            }
            Problem::failed(format!("failed to write {path}: {error}"))
        })
    }

    async fn game_days(&self, namespace: &str) -> Result<Vec<GameDay>, Problem> {
        let api: Api<GameDay> = Api::namespaced(self.0.clone(), namespace);
        let listed = api.list(&ListParams::default()).await;
        let listed = listed.map_err(|error| no_game_days("GameDays", namespace, &error))?;
        Ok(listed.items)
    }

    async fn runs(&self, namespace: &str) -> Result<Vec<GameDayRun>, Problem> {
        let api: Api<GameDayRun> = Api::namespaced(self.0.clone(), namespace);
        let listed = api.list(&ListParams::default()).await;
        let listed = listed.map_err(|error| no_game_days("GameDayRuns", namespace, &error))?;
        let mut runs = listed.items;
        runs.sort_by_key(|run| (run.creation_timestamp(), run.name_any()));
        Ok(runs)
    }

    async fn make(&self, run: &GameDayRun) -> Result<GameDayRun, Problem> {
        let namespace = run.namespace().unwrap_or_default();
        let api: Api<GameDayRun> = Api::namespaced(self.0.clone(), &namespace);
        let params = PostParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PostParams::default()
        };
        let of = Named {
            namespace: &namespace,
            name: run.metadata.generate_name.as_deref().unwrap_or_default(),
        };
        let made = api.create(&params, run).await;
        made.map_err(|error| problem("create GameDayRun", of, &error))
    }

    async fn stop(&self, run: &GameDayRun) -> Result<(), Problem> {
        let (namespace, name) = (run.namespace().unwrap_or_default(), run.name_any());
        let api: Api<GameDayRun> = Api::namespaced(self.0.clone(), &namespace);
        let params = PatchParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let patch = Patch::Merge(json!({"metadata": {"uid": run.uid()}, "spec": {"stop": true}}));
        let of = Named {
            namespace: &namespace,
            name: &name,
        };
        let stopped = api.patch(&name, &params, &patch).await;
        stopped
            .map(drop)
            .map_err(|error| problem("stop GameDayRun", of, &error))
    }

    fn now(&self) -> Timestamp {
        Timestamp::now()
    }

    async fn server_version(&self) -> Result<String, Problem> {
        let version = self.0.apiserver_version().await;
        let version = version.map_err(|error| {
            Problem::failed(format!("failed to get the API server version: {error}"))
        })?;
        Ok(version.git_version)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn field_manager_matches_baseline() {
        compat::assert_lines(
            "kubernetes/plugin-field-manager.txt",
            [super::FIELD_MANAGER],
        );
    }
}
