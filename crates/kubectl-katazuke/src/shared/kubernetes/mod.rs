//! The production `Backend`, which uses the API server from the kubeconfig.

mod exec;
mod http;
mod terminal;

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use api::{GameDay, GameDayRun, MySQLBackup, MySQLCluster};
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret};
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, LogParams, Patch,
    Preconditions,
};
use kube::{Api, Client, Resource, ResourceExt};
use manifests::labels::CLUSTER;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::io::AsyncWrite;

use crate::shared::backend::{
    ALL_NAMESPACES, Backend, ContainerRef, ExecInput, ExecResult, LogOptions, NamespacedName,
    ResourceKind,
};
use crate::shared::connection::{connect, describe_failure};
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::objects::{api_error, patch_params, post_params};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct KubernetesBackend(pub(crate) Client);

impl KubernetesBackend {
    fn api<K>(&self, namespace: &str) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.0.clone(), namespace)
    }

    async fn get<K>(&self, target: NamespacedName<'_>) -> Result<K, PluginError>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
        K: Clone + std::fmt::Debug + DeserializeOwned,
    {
        let read = self.api::<K>(target.namespace).get(target.name).await;
        read.map_err(|error| api_error(&format!("get {}", K::kind(&())), target, &error))
    }
}

/// A 404 response to a list request means that the CRD is not installed.
fn game_day_list_error(plural: &str, namespace: &str, error: &kube::Error) -> PluginError {
    let list_error = api_error("list", NamespacedName::new(namespace, plural), error);
    if list_error.exit_status() == ExitStatus::NotFound {
        let reason = "the game day CRDs are not installed; see docs/guide/game-days-install.md";
        return PluginError::not_found(reason);
    }
    list_error
}

/// Creates an object. An existing name or an invalid value is a refusal, because nothing changed.
async fn create<K>(client: &Client, object: &K) -> Result<K, PluginError>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + std::fmt::Debug + Serialize + DeserializeOwned,
{
    let namespace = object.namespace().unwrap_or_default();
    let name = object.name_any();
    let api: Api<K> = Api::namespaced(client.clone(), &namespace);
    let target = NamespacedName::new(&namespace, &name);
    api.create(&post_params(), object).await.map_err(|error| {
        let failure = api_error(&format!("create {}", K::kind(&())), target, &error);
        if matches!(&error, kube::Error::Api(status) if matches!(status.code, 409 | 422)) {
            PluginError::refused(failure.to_string())
        } else {
            failure
        }
    })
}

impl Backend for KubernetesBackend {
    fn client(&self) -> Client {
        self.0.clone()
    }

    fn client_for_context(
        &self,
        kubeconfig: Option<&Path>,
        context: &str,
    ) -> Result<Client, PluginError> {
        connect(kubeconfig, Some(context)).map(|(client, _)| client)
    }

    async fn get_cluster(&self, target: NamespacedName<'_>) -> Result<MySQLCluster, PluginError> {
        self.get(target).await
    }

    async fn list_pvcs(
        &self,
        target: NamespacedName<'_>,
    ) -> Result<Vec<PersistentVolumeClaim>, PluginError> {
        let api: Api<PersistentVolumeClaim> = self.api(target.namespace);
        let params = ListParams::default().labels(&format!("{CLUSTER}={}", target.name));
        let listed = api
            .list(&params)
            .await
            .map_err(|error| api_error("list PVCs of", target, &error))?;
        let mut pvcs = listed.items;
        pvcs.sort_by(|a, b| a.metadata.name.cmp(&b.metadata.name));
        Ok(pvcs)
    }

    async fn list_events(&self, target: NamespacedName<'_>) -> Result<Vec<Event>, PluginError> {
        let api: Api<Event> = self.api(target.namespace);
        let listed = api
            .list(&ListParams::default())
            .await
            .map_err(|error| api_error("list events of", target, &error))?;
        Ok(listed.items)
    }

    async fn delete_cluster(&self, resource: &MySQLCluster) -> Result<(), PluginError> {
        let namespace = resource.namespace().unwrap_or_default();
        let api: Api<MySQLCluster> = self.api(&namespace);
        let params = DeleteParams::default().preconditions(Preconditions {
            uid: resource.uid(),
            resource_version: None,
        });
        let name = resource.name_any();
        let target = NamespacedName::new(&namespace, &name);
        let deleted = api.delete(&name, &params).await;
        deleted
            .map(drop)
            .map_err(|error| api_error("delete MySQLCluster", target, &error))
    }

    async fn patch_cluster(
        &self,
        target: NamespacedName<'_>,
        patch: &Value,
    ) -> Result<(), PluginError> {
        let api: Api<MySQLCluster> = self.api(target.namespace);
        api.patch(target.name, &patch_params(), &Patch::Merge(patch))
            .await
            .map_err(|error| api_error("patch MySQLCluster", target, &error))?;
        Ok(())
    }

    async fn lease_holder(&self, lease: NamespacedName<'_>) -> Result<String, PluginError> {
        let found: Lease = self.get(lease).await?;
        let holder = found.spec.and_then(|spec| spec.holder_identity);
        holder.filter(|holder| !holder.is_empty()).ok_or_else(|| {
            let NamespacedName { namespace, name } = lease;
            PluginError::failed(format!(
                "no operator is the leader: Lease {name} in namespace {namespace} has no holder"
            ))
        })
    }

    async fn exec(
        &self,
        container: ContainerRef<'_>,
        command: &[&str],
        stdin: ExecInput<'_>,
        stdout: &mut (dyn AsyncWrite + Unpin),
    ) -> Result<ExecResult, PluginError> {
        exec::run(&self.0, container, command, stdin, stdout).await
    }

    fn has_terminal(&self) -> bool {
        std::io::stdin().is_terminal() && std::io::stdout().is_terminal()
    }

    fn warn(&self, message: &str) {
        eprintln!("{message}");
    }

    async fn exec_on_terminal(
        &self,
        container: ContainerRef<'_>,
        command: &[&str],
    ) -> Result<ExecResult, PluginError> {
        terminal::run(&self.0, container, command).await
    }

    async fn get_secret(
        &self,
        target: NamespacedName<'_>,
    ) -> Result<BTreeMap<String, String>, PluginError> {
        let read: Secret = self.get(target).await?;
        let data = read.data.unwrap_or_default().into_iter();
        data.map(|(key, bytes)| match String::from_utf8(bytes.0) {
            Ok(text) => Ok((key, text)),
            Err(_) => Err(PluginError::failed(format!(
                "key {key} in Secret {} is not valid UTF-8",
                target.name
            ))),
        })
        .collect()
    }

    async fn list_objects(
        &self,
        kind: ResourceKind,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<Value>, PluginError> {
        let (group, version, name, plural) = kind.gvk_and_plural();
        let resource =
            ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, name), plural);
        let api: Api<DynamicObject> = match namespace {
            ALL_NAMESPACES => Api::all_with(self.0.clone(), &resource),
            _ => Api::namespaced_with(self.0.clone(), namespace, &resource),
        };
        let target = NamespacedName::new(namespace, plural);
        let listed = api
            .list(&ListParams::default().labels(selector))
            .await
            .map_err(|error| api_error("list", target, &error))?;
        let values = listed.items.into_iter().map(|mut object| {
            // List items lack `apiVersion` and `kind`.
            object.types = Some(kube::core::TypeMeta {
                api_version: resource.api_version.clone(),
                kind: resource.kind.clone(),
            });
            serde_json::to_value(object).map_err(|error| {
                PluginError::failed(format!("failed to serialize {plural}: {error}"))
            })
        });
        values.collect()
    }

    async fn get_log(
        &self,
        container: ContainerRef<'_>,
        options: LogOptions,
    ) -> Result<String, PluginError> {
        let api: Api<Pod> = self.api(container.namespace);
        let params = LogParams {
            container: Some(container.name.to_owned()),
            previous: options.previous,
            since_seconds: options.since_seconds,
            tail_lines: Some(options.max_lines),
            timestamps: true,
            ..LogParams::default()
        };
        let read = api.logs(container.pod, &params).await;
        read.map_err(|error| api_error("get logs of Pod", container.pod_ref(), &error))
    }

    async fn http_get(
        &self,
        pod: NamespacedName<'_>,
        port: u16,
        path: &str,
    ) -> Result<String, PluginError> {
        http::get(&self.0, pod, port, path).await
    }

    fn create_file(&self, path: &str, bytes: &[u8]) -> Result<(), PluginError> {
        let opened = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path);
        let written = opened.and_then(|mut file| file.write_all(bytes));
        written.map_err(|error| {
            if error.kind() == std::io::ErrorKind::AlreadyExists {
                let reason = format!("{path} already exists; choose another file with --to");
                return PluginError::refused(reason);
            }
            PluginError::failed(format!("failed to write {path}: {error}"))
        })
    }

    async fn list_game_days(&self, namespace: &str) -> Result<Vec<GameDay>, PluginError> {
        let api: Api<GameDay> = self.api(namespace);
        let listed = api
            .list(&ListParams::default())
            .await
            .map_err(|error| game_day_list_error("GameDays", namespace, &error))?;
        Ok(listed.items)
    }

    async fn list_runs(&self, namespace: &str) -> Result<Vec<GameDayRun>, PluginError> {
        let api: Api<GameDayRun> = self.api(namespace);
        let listed = api
            .list(&ListParams::default())
            .await
            .map_err(|error| game_day_list_error("GameDayRuns", namespace, &error))?;
        let mut runs = listed.items;
        runs.sort_by_key(|run| (run.creation_timestamp(), run.name_any()));
        Ok(runs)
    }

    async fn create_run(&self, run: &GameDayRun) -> Result<GameDayRun, PluginError> {
        let namespace = run.namespace().unwrap_or_default();
        let api: Api<GameDayRun> = self.api(&namespace);
        let prefix = run.metadata.generate_name.as_deref().unwrap_or_default();
        let target = NamespacedName::new(&namespace, prefix);
        let created = api.create(&post_params(), run).await;
        created.map_err(|error| api_error("create GameDayRun", target, &error))
    }

    async fn stop_run(&self, run: &GameDayRun) -> Result<(), PluginError> {
        let namespace = run.namespace().unwrap_or_default();
        let name = run.name_any();
        let api: Api<GameDayRun> = self.api(&namespace);
        let patch = Patch::Merge(json!({"metadata": {"uid": run.uid()}, "spec": {"stop": true}}));
        let target = NamespacedName::new(&namespace, &name);
        let stopped = api.patch(&name, &patch_params(), &patch).await;
        stopped
            .map(drop)
            .map_err(|error| api_error("stop GameDayRun", target, &error))
    }

    async fn create_cluster(&self, cluster: &MySQLCluster) -> Result<MySQLCluster, PluginError> {
        create(&self.0, cluster).await
    }

    async fn create_backup(&self, backup: &MySQLBackup) -> Result<MySQLBackup, PluginError> {
        create(&self.0, backup).await
    }

    async fn get_backup(&self, target: NamespacedName<'_>) -> Result<MySQLBackup, PluginError> {
        self.get(target).await
    }

    async fn list_backups(&self, namespace: &str) -> Result<Vec<MySQLBackup>, PluginError> {
        let api: Api<MySQLBackup> = self.api(namespace);
        let target = NamespacedName::new(namespace, "MySQLBackups");
        let listed = api
            .list(&ListParams::default())
            .await
            .map_err(|error| api_error("list", target, &error))?;
        Ok(listed.items)
    }

    async fn wait_before_poll(&self) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }

    async fn interrupted(&self) {
        if tokio::signal::ctrl_c().await.is_err() {
            // Without a handler, the signal ends the process as before.
            std::future::pending::<()>().await;
        }
    }

    fn now(&self) -> Timestamp {
        Timestamp::now()
    }

    async fn server_version(&self) -> Result<String, PluginError> {
        let version = self.0.apiserver_version().await;
        let version = version.map_err(|error| {
            let cause = describe_failure(&error);
            PluginError::failed(format!("failed to get the API server version: {cause}"))
        })?;
        Ok(version.git_version)
    }
}
