//! `restore --replace`: replaces a cluster with a successor that has the same name and other data.
//!
//! 1. [`staging`] restores onto new PVCs while the cluster serves.
//! 2. [`preview`] shows what is discarded, and asks.
//! 3. [`swap`] deletes the MySQLCluster, and follows the operator, which does the rest.
//!
//! Each pass reads the MySQLCluster and the [`record`], and takes one step. The same command
//! therefore continues after an interruption at any point.

mod checks;
mod preview;
mod record;
mod request;
mod staging;
mod swap;

use api::MySQLCluster;
use kube::ResourceExt;
use manifests::origin::Origin;
use manifests::replacement::REPLACE_REQUEST;
use replacement::record_name;
use tokio::io::AsyncWrite;

use crate::commands::restore::{RestoreArgs, first_start_progress};
use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::job::JobWatch;
use crate::shared::objects::{LiveCluster, Objects, StepError};
use crate::shared::output::{print_json, spec_and_status};
use crate::shared::progress::{follow, print_progress};
use crate::shared::text::printable;

pub(super) use request::Request;

/// For how many polls the operator may not have seen the latest spec.
const UNSEEN_POLLS_MAX: u32 = 15;

/// What follows a pass.
enum Next {
    Continue,
    Wait(String),
    /// The operator does the rest for this successor.
    Done(Box<MySQLCluster>),
}

struct Replacement<'a, B> {
    invocation: &'a Invocation<'a>,
    backend: &'a B,
    out: &'a mut (dyn AsyncWrite + Unpin),
    args: &'a RestoreArgs,
    request: Request,
    objects: Objects,
    /// The UID of the cluster whose replacement was confirmed in this run.
    confirmed_uid: Option<String>,
    job_watch: JobWatch,
    /// This run has seen the old MySQLCluster deleted.
    is_following: bool,
    /// If it is gone afterward, somebody has deleted it.
    has_seen_successor: bool,
    /// For how many polls the operator has reported a problem.
    problem_polls: u32,
    unseen_polls: u32,
}

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &RestoreArgs,
    request: Request,
) -> Result<ExitStatus, PluginError> {
    let mut replacement = Replacement {
        invocation,
        backend,
        out,
        args,
        request,
        objects: invocation.objects(backend),
        confirmed_uid: None,
        job_watch: JobWatch::default(),
        is_following: false,
        has_seen_successor: false,
        problem_polls: 0,
        unseen_polls: 0,
    };
    let successor = replacement.run_passes().await?;
    replacement.print_way_back(&successor).await?;
    if args.no_wait {
        if invocation.is_json() {
            print_json(out, &spec_and_status(&*successor)).await?;
        }
        return Ok(ExitStatus::Success);
    }
    let progress = |current: &MySQLCluster| first_start_progress(invocation, &successor, current);
    follow(invocation, backend, out, &*successor, progress).await
}

impl<B: Backend> Replacement<'_, B> {
    async fn run_passes(&mut self) -> Result<Box<MySQLCluster>, PluginError> {
        let mut last_message = String::new();
        let mut failures = 0;
        loop {
            let next = Box::pin(self.pass()).await;
            failures = if next.is_ok() { 0 } else { failures + 1 };
            match next {
                Ok(Next::Continue) => continue,
                Ok(Next::Done(successor)) => return Ok(successor),
                Ok(Next::Wait(message)) => {
                    if message != last_message {
                        self.print(&message).await?;
                        last_message = message;
                    }
                }
                Err(error) if error.is_retried(failures, self.backend) => {}
                Err(StepError::Transient(error)) => {
                    let message = format!("{error}. To continue, run the same command again");
                    return Err(PluginError::failed(printable(&message)));
                }
                Err(StepError::Final(error)) => {
                    let message = printable(&error.to_string());
                    return Err(PluginError::new(error.exit_status(), message));
                }
            }
            self.backend.wait_before_poll().await;
        }
    }

    async fn pass(&mut self) -> Result<Next, StepError> {
        let name = &self.args.name;
        let record = record::read(&self.objects, name).await?;
        let live = self.objects.cluster(name).await?;
        let Some(record) = record else {
            if !self.is_following {
                return Box::pin(self.begin(live)).await;
            }
            let successor = live.map(|it| Box::new(it.cluster));
            let successor = successor.filter(|it| it.annotations().contains_key(REPLACE_REQUEST));
            let cancelled =
                || PluginError::failed(format!("the replacement of {name} was cancelled"));
            return successor
                .map(Next::Done)
                .ok_or_else(|| StepError::Final(cancelled()));
        };
        let old = live.as_ref().filter(|it| {
            let metadata = &it.cluster.metadata;
            metadata.uid.as_ref() == Some(&record.old_uid) && metadata.deletion_timestamp.is_none()
        });
        if record.request != self.request.arguments {
            let cancel = old.map(|_| format!(", or cancel it with {}", self.cancel_command()));
            return Err(StepError::refused(format!(
                "another replacement of {name} is unfinished; continue it with `{}`{}",
                self.command(&record.request),
                cancel.unwrap_or_default()
            )));
        }
        match (old, &record.manifest) {
            (Some(old), _) if self.request.is_restore() && record.restored.is_none() => {
                self.stage(record, &old.cluster).await
            }
            (Some(old), _) => self.delete_old_resource(record, old).await,
            (None, Some(manifest)) => {
                let next = Box::pin(self.follow_swap(&record, manifest, live)).await;
                next.map_err(|error| {
                    error.with_impact(&format!(
                    "The replacement is unfinished, so {name} is stopped or runs without failover. \
                     Correct the cause; the operator then continues"
                ))
                })
            }
            (None, None) => Err(StepError::refused(format!(
                "MySQLCluster {name} was deleted after its replacement began; cancel the \
                 replacement with {}",
                self.cancel_command()
            ))),
        }
    }

    async fn begin(&mut self, live: Option<LiveCluster>) -> Result<Next, StepError> {
        let name = &self.args.name;
        let Some(live) = live else {
            return Err(StepError::Final(PluginError::not_found(format!(
                "MySQLCluster {name} not found in namespace {}; to restore a deleted cluster, \
                 apply a manifest with spec.restore (docs/guide/restore.md)",
                self.invocation.namespace
            ))));
        };
        if live.cluster.annotations().get(REPLACE_REQUEST) == Some(&self.request.arguments) {
            let message = format!(
                "This command has already replaced {name}. To replace it again, remove its \
                 annotation {REPLACE_REQUEST}."
            );
            self.print(&message).await?;
            return Ok(Next::Done(Box::new(live.cluster)));
        }
        // The guide's first step changes the spec, which the operator may not have seen yet.
        let status = live.cluster.status.as_ref();
        let is_seen =
            status.and_then(|it| it.observed_generation) == live.cluster.metadata.generation;
        if !is_seen && self.request.is_restore() && self.unseen_polls < UNSEEN_POLLS_MAX {
            self.unseen_polls += 1;
            return Ok(Next::Wait(
                "Waiting for the operator to apply the spec.".to_owned(),
            ));
        }
        self.check(&live).await?;
        self.check_series(&live.cluster).await?;
        let generation = staging::free_generation(&self.objects.cluster_pvcs(name).await?);
        record::create(&self.objects, &live.cluster, &self.request, generation).await?;
        Ok(Next::Continue)
    }

    async fn print_way_back(&mut self, successor: &MySQLCluster) -> Result<(), PluginError> {
        let name = &self.args.name;
        let uid = Origin::of(successor).replaced.pop().unwrap_or_default();
        let message = format!(
            "The replaced cluster is {name}/{uid}. Its PVCs and backups are kept. To go back:"
        );
        self.print(&message).await?;
        let command = self.command(&format!("--volumes-of {uid}"));
        self.print(&format!("  {command}")).await
    }

    fn command(&self, arguments: &str) -> String {
        let options = self.invocation.target_options();
        format!(
            "kubectl katazuke restore {} --replace {arguments} {options}",
            self.args.name
        )
    }

    fn cancel_command(&self) -> String {
        let options = self.invocation.target_options();
        format!(
            "`kubectl {options} delete configmap {}`",
            record_name(&self.args.name)
        )
    }

    async fn print(&mut self, message: &str) -> Result<(), PluginError> {
        print_progress(self.invocation, self.backend, self.out, message).await
    }
}
