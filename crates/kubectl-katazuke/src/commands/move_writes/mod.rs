//! `move`: promotes a standby and demotes its source, across two kubeconfig contexts (sb-5).
//!
//! The command stores nothing. Each pass reads both MySQLClusters and makes at most one change.

mod cancel;
mod checks;
mod credentials;
mod plan;
mod site;

use std::rc::Rc;

use api::{PromotionRisk, SourcePhase, SourceTlsMode};
use clap::Args;
use kube::ResourceExt;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::{Backend, NamespacedName};
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::objects::StepError;
use crate::shared::output::print_json;
use crate::shared::progress::print_progress;
use crate::shared::standby::{awaits_peer, is_standby, parse_risk, phase};
use crate::shared::text::printable;
use checks::Findings;
use plan::{Change, has_demotion, has_promotion};
use site::{Observed, Pair, Site};

const REVERTED: &str = "Another client has reverted spec.source or recreated a cluster. If a \
     GitOps tool manages the clusters, make the changes in their manifests.";

/// Arguments of `move`.
#[derive(Debug, Args)]
pub struct MoveArgs {
    /// Name of the MySQLCluster that gives up the writes
    cluster: String,
    /// The kubeconfig context of the standby (default: that of the cluster)
    #[arg(long, value_name = "CONTEXT")]
    to_context: Option<String>,
    /// Namespace of the standby (default: that of the cluster)
    #[arg(long, value_name = "NAMESPACE")]
    to_namespace: Option<String>,
    /// Name of the standby (default: that of the cluster)
    #[arg(long, value_name = "NAME")]
    to_name: Option<String>,
    /// Address at which the cluster reaches the standby's primary Service (default: spec.source.host)
    #[arg(long)]
    host: Option<String>,
    /// Secret in the cluster's namespace with the user, password and ca.crt for that address
    /// (default: spec.source.secretName)
    #[arg(long)]
    secret: Option<String>,
    /// TCP port of that address (default: spec.source.port, or 3306)
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// VerifyIdentity, VerifyCA, Required or Disabled (default: spec.source.tls, or VerifyIdentity)
    #[arg(long, value_name = "MODE", value_parser = parse_tls)]
    tls: Option<SourceTlsMode>,
    /// Accept a risk for this move. PendingComparison, IncompleteComparison: what was not compared
    /// may differ. PossibleWrites: later writes of privileged accounts are permanently lost
    #[arg(long, value_name = "RISK", value_delimiter = ',', value_parser = parse_risk)]
    accept: Vec<PromotionRisk>,
    /// Only print the plan and the results of the checks
    #[arg(long)]
    dry_run: bool,
    /// Cancel a move whose standby is not yet promoted
    #[arg(long)]
    cancel: bool,
    /// Proceed although MySQLUsers differ, credentials cannot be read, or both clusters accept writes
    #[arg(long)]
    yes: bool,
}

fn parse_tls(text: &str) -> Result<SourceTlsMode, &'static str> {
    serde_json::from_value(json!(text)).or(Err(
        "expected VerifyIdentity, VerifyCA, Required or Disabled",
    ))
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &MoveArgs,
) -> Result<ExitStatus, PluginError> {
    let mut run = Run {
        invocation,
        backend,
        args,
        sites: connect(invocation, backend, args)?,
        nonce: uuid::Uuid::new_v4().as_fields().0,
        is_checked: false,
        has_written: false,
        applied: Vec::new(),
        last_read: None,
        last_wait: None,
        polls: 0,
    };
    let result = tokio::select! {
        result = run.finish(out) => result,
        () = backend.interrupted() => Err(PluginError::failed("Interrupted.")),
    };
    result.map_err(|error| run.with_impact(&error))?;
    Ok(ExitStatus::Success)
}

fn connect(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    args: &MoveArgs,
) -> Result<Pair<Site>, PluginError> {
    let context = invocation.options.context.as_deref();
    let to_context = args.to_context.as_deref();
    let client = match to_context {
        Some(name) => backend.client_for_context(invocation.options.kubeconfig.as_deref(), name)?,
        None => backend.client(),
    };
    let from = invocation.object_ref(&args.cluster);
    let to = NamespacedName::new(
        args.to_namespace.as_deref().unwrap_or(from.namespace),
        args.to_name.as_deref().unwrap_or(from.name),
    );
    Ok(Pair {
        from: Site::new(invocation, backend.client(), context, from),
        to: Site::new(invocation, client, to_context.or(context), to),
    })
}

enum Outcome {
    Finished,
    Unfinished,
}

struct Run<'a, B> {
    invocation: &'a Invocation<'a>,
    backend: &'a B,
    args: &'a MoveArgs,
    sites: Pair<Site>,
    nonce: u32,
    is_checked: bool,
    /// Also set by a request that failed, because it may have taken effect.
    has_written: bool,
    applied: Vec<Change>,
    last_read: Option<Rc<Pair<Observed>>>,
    last_wait: Option<String>,
    /// The waits since the last change.
    polls: u32,
}

impl<B: Backend> Run<'_, B> {
    async fn finish(&mut self, out: &mut (dyn AsyncWrite + Unpin)) -> Result<(), PluginError> {
        let mut failures = 0;
        loop {
            match Box::pin(self.pass(out)).await {
                Ok(Outcome::Finished) => return Ok(()),
                Ok(Outcome::Unfinished) => failures = 0,
                Err(error) if error.is_retried(failures, self.backend) => {
                    failures += 1;
                    self.backend.wait_before_poll().await;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    async fn pass(&mut self, out: &mut (dyn AsyncWrite + Unpin)) -> Result<Outcome, StepError> {
        // In the other order, a move that ends between the reads would look like two standbys.
        let from = self.sites.from.read().await?;
        let to = self.sites.to.read().await?;
        let pair = Pair { from, to };
        if let Some(problem) = plan::mismatch(&pair) {
            return Err(StepError::refused(problem));
        }
        let is_reverted = self.is_reverted(&pair);
        let pair = Rc::clone(self.last_read.insert(Rc::new(pair)));
        if is_reverted {
            return Err(PluginError::failed(REVERTED).into());
        }
        self.act(out, &pair).await
    }

    async fn act(
        &mut self,
        out: &mut (dyn AsyncWrite + Unpin),
        pair: &Pair<Observed>,
    ) -> Result<Outcome, StepError> {
        let plan = if self.args.cancel {
            cancel::plan(pair, self.polls)
        } else {
            plan::plan(pair, self.args, self.nonce)
        };
        if !self.is_checked {
            let findings = Box::pin(checks::check(&self.sites, pair, self.args, &plan)).await?;
            self.report(out, &findings).await?;
            refuse_any(&findings.obstacles)?;
            self.is_checked = true;
        }
        refuse_any(&plan.obstacles)?;
        if plan.changes.is_empty() && plan.wait.is_none() {
            self.print_result(out, pair).await?;
            return Ok(Outcome::Finished);
        }
        if plan.changes.is_empty() && !self.args.cancel && has_diverged(&pair.from) {
            return Err(PluginError::failed(pair.from.why()).into());
        }
        if self.args.dry_run {
            self.print(
                out,
                "The checks have passed. Nothing was changed. The login at --host is \
                 tested only in the move, before writes stop.",
            )
            .await?;
            return Ok(Outcome::Finished);
        }
        if let Some(message) = plan.wait {
            if self.last_wait.as_ref() != Some(&message) {
                self.print(out, &message).await?;
                self.last_wait = Some(message);
            }
            self.backend.wait_before_poll().await;
            self.polls += 1;
        } else if let Some(change) = plan.changes.first() {
            if self.applied.contains(change) {
                return Err(PluginError::failed(REVERTED).into());
            }
            (self.has_written, self.polls) = (true, 0);
            let site = self.sites.get(change.side);
            site.patch(pair.get(change.side), &change.source).await?;
            self.applied.push(change.clone());
            self.print(out, &describe(pair, change)).await?;
        }
        Ok(Outcome::Unfinished)
    }

    /// The command must not renew what a concurrent `--cancel` or a GitOps tool has withdrawn.
    fn is_reverted(&self, now: &Pair<Observed>) -> bool {
        let uids = |it: &Pair<Observed>| [it.from.cluster.uid(), it.to.cluster.uid()];
        self.last_read.as_ref().is_some_and(|last| {
            let is_withdrawn = (has_promotion(&last.to.cluster) && !has_promotion(&now.to.cluster))
                || (has_demotion(&last.from.cluster) && !has_demotion(&now.from.cluster));
            uids(last) != uids(now) || (is_withdrawn && !self.args.cancel)
        })
    }

    async fn report(
        &self,
        out: &mut (dyn AsyncWrite + Unpin),
        findings: &Findings,
    ) -> Result<(), PluginError> {
        if self.args.dry_run {
            if self.invocation.is_json() {
                return print_json(out, findings).await;
            }
            for (index, step) in findings.plan.iter().enumerate() {
                self.print(out, &format!("{}. {step}", index + 1)).await?;
            }
            for note in &findings.notes {
                self.print(out, note).await?;
            }
        }
        for warning in &findings.warnings {
            self.print(out, &format!("Warning: {warning}")).await?;
        }
        Ok(())
    }

    async fn print_result(
        &self,
        out: &mut (dyn AsyncWrite + Unpin),
        pair: &Pair<Observed>,
    ) -> Result<(), PluginError> {
        let Pair { from, to } = pair;
        let was_in_progress = self.has_written || self.last_wait.is_some();
        let (result, writer, standby) = match (self.args.cancel, was_in_progress) {
            (false, true) => ("The move is complete", to, from),
            (false, false) => ("The move is already complete", to, from),
            (true, true) => ("The move is cancelled", from, to),
            (true, false) => ("No move is in progress", from, to),
        };
        let message = format!(
            "{result}: {} accepts writes, and {} is a standby.",
            writer.label, standby.label
        );
        self.print(out, &message).await?;
        if self.invocation.is_json() && !self.args.dry_run {
            let statuses = json!({"from": from.cluster.status, "to": to.cluster.status});
            print_json(out, &statuses).await?;
        }
        Ok(())
    }

    async fn print(
        &self,
        out: &mut (dyn AsyncWrite + Unpin),
        message: &str,
    ) -> Result<(), PluginError> {
        print_progress(self.invocation, self.backend, out, message).await
    }

    /// Adds the state in which the error leaves an unfinished move.
    fn with_impact(&self, error: &PluginError) -> PluginError {
        let mut lines: Vec<String> = error.to_string().lines().map(printable).collect();
        if let Some(Pair { from, to }) = self.last_read.as_deref()
            && is_standby(&to.cluster)
            && (self.has_written || has_promotion(&to.cluster) || has_demotion(&from.cluster))
        {
            let impact = if awaits_peer(&from.cluster) {
                "Neither cluster accepts writes"
            } else {
                "The move is unfinished"
            };
            lines.push(format!(
                "{impact}, and the operators keep acting on spec.source, so a postponed step happens \
                 by itself once it can. Run the command without \
                 --cancel to finish the move, or with --cancel to keep the writes on {}.",
                from.label
            ));
        } else if let Some(Pair { from, to }) = self.last_read.as_deref()
            && self.has_written
            && !self.args.cancel
            && !has_diverged(from)
        {
            lines.push(format!(
                "{} is promoted. The operators finish the move by themselves; run the command again \
                 to watch it.",
                to.label
            ));
        }
        // The exit code of a refusal promises that nothing has changed.
        let exit = if self.applied.is_empty() {
            error.exit_status()
        } else {
            ExitStatus::Failed
        };
        PluginError::new(exit, lines.join("\n"))
    }
}

fn has_diverged(from: &Observed) -> bool {
    from.is_status_current() && phase(&from.cluster) == Some(SourcePhase::Diverged)
}

fn refuse_any(obstacles: &[String]) -> Result<(), StepError> {
    if obstacles.is_empty() {
        return Ok(());
    }
    Err(StepError::refused(obstacles.join("\n")))
}

fn describe(pair: &Pair<Observed>, change: &Change) -> String {
    let Change {
        side,
        purpose,
        source,
    } = change;
    format!(
        "{}: {purpose}, with spec.source {source}",
        pair.get(*side).label
    )
}
