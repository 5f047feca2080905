//! The page of one cluster.

use std::cmp::Reverse;

use api::{
    GameDayRun, InstanceStatus, Level, MySQLCluster, MySQLClusterStatus, Runbook, SourcePhase,
    Verdict,
};
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use maud::{Markup, html};

use super::axis::Axis;
use super::backups;
use super::layout::{badge, banner, command, page_banner, problem, time};
use super::manual::runbook_link;
use crate::shared::cluster::find_condition;
use crate::shared::events::{TimelineEntry, entry_from_event, is_cluster_event};
use crate::shared::fleet::feed::Feed;
use crate::shared::fleet::summary::{Summary, Surroundings};
use crate::shared::standby::{last_demotion, pending_demotion};
use crate::shared::text::{instance_situation, or_dash};

const EVENTS_MAX: usize = 200;
const RUNS_MAX: usize = 5;

pub(super) fn sections(
    key: &(String, String),
    context: &str,
    clusters: &Feed<MySQLCluster>,
    surroundings: Surroundings<'_>,
    events: &Feed<Event>,
    runs: &Feed<GameDayRun>,
    now: Timestamp,
) -> Markup {
    let (namespace, name) = key;
    let object = clusters.objects.as_ref().and_then(|it| it.get(key));
    let summary = object.map(|it| Summary::new(it, surroundings, now));
    let level = summary.as_ref().map_or(Level::Critical, |it| it.level);
    let cluster = object.and_then(|it| it.0.as_ref().ok());
    html! {
        (page_banner(clusters))
        div.title {
            h1 { span.muted { (namespace) "/" } (name) }
            @if let Some(summary) = &summary { (badge(summary.level, &summary.level.to_string())) }
        }
        @if let Some(summary) = &summary {
            (overview(summary, cluster, context, now))
        } @else if clusters.objects.is_some() {
            section { p { "This MySQLCluster was deleted, or has never existed." } }
        }
        @if let Some((cluster, status)) = cluster.and_then(|it| Some((it, it.status.as_ref()?))) {
            (topology(status, level))
            (migration(cluster, status))
            (backups::section(cluster, now))
        }
        (event_section(key, events, now))
        @if let Some(cluster) = cluster { (game_days(cluster, runs, context)) }
    }
}

fn overview(
    summary: &Summary,
    cluster: Option<&MySQLCluster>,
    context: &str,
    now: Timestamp,
) -> Markup {
    let status = cluster.and_then(|it| it.status.as_ref());
    let instances = status.into_iter().flat_map(|it| &it.instances);
    let instances: Vec<&str> = instances.map(|it| &*it.name).collect();
    let facts = [
        ("Situation", summary.situation_text()),
        ("Primary", or_dash(summary.primary.as_deref())),
        ("Ready", summary.instances_text()),
        ("Failover", summary.failover_text().to_owned()),
        ("Proven equal", summary.equality_text(now)),
        ("Verified backup", summary.backup_text(now)),
        ("Maintenance", summary.maintenance_text(now)),
    ];
    html! {
        section #overview {
            dl { @for (title, value) in facts { div { dt { (title) } dd { (value) } } } }
            @for it in &summary.problems { (problem(it, (&summary.namespace, &summary.name), &instances, context)) }
        }
    }
}

/// No instance looks worse than its cluster, which may still be starting.
fn topology(status: &MySQLClusterStatus, level: Level) -> Markup {
    let is_primary = |it: &&InstanceStatus| status.primary.as_ref() == Some(&it.name);
    let (primary, others): (Vec<_>, Vec<_>) = status.instances.iter().partition(is_primary);
    let instance = |it| instance(it, level, status.why.as_deref().unwrap_or_default());
    let changes = [
        ("failover", &status.last_failover),
        ("switchover", &status.last_switchover),
    ];
    html! {
        section #topology {
            h2 { "Topology" }
            div.tree {
                div { @for it in &primary { (instance(it)) } @if primary.is_empty() { div.instance.(level) { "No primary" } } }
                @if !others.is_empty() { div.replicas { @for it in others { (instance(it)) } } }
            }
            @for (kind, change) in changes {
                @if let Some(change) = change {
                    p {
                        span.muted { "Last " (kind) ", " (time(change.at.0)) } " "
                        (change.from) " → " (change.to)
                        @if let Some(gap) = change.write_gap_milliseconds { ", no writes for " (gap) " ms" }
                        ": " (change.reason)
                    }
                }
            }
        }
    }
}

/// Leaves out a message that is part of `why`, which the overview has.
fn instance(instance: &InstanceStatus, cluster_level: Level, why: &str) -> Markup {
    let message = instance.message.as_deref().filter(|it| !why.contains(it));
    let level = if instance.role.is_some() {
        Level::Ok
    } else if cluster_level == Level::Notice {
        Level::Notice
    } else {
        Level::Warning
    };
    html! {
        div.instance.(level) {
            strong { (instance.name) } " " span.muted { (instance_situation(&instance.situation)) }
            @if let Some(message) = message { p { (message) } }
        }
    }
}

/// The progress of a restore, and of a migration or standby.
fn migration(cluster: &MySQLCluster, status: &MySQLClusterStatus) -> Markup {
    let message =
        |kind| html! { @if let Some(it) = find_condition(cluster, kind) { p { (it.message) } } };
    html! {
        @if let Some(restore) = &status.restore {
            section #restore {
                h2 { "Restore" }
                p {
                    strong { (restore.phase) } " " (restore.stage.as_deref().unwrap_or_default())
                    @if let Some(percent) = restore.percent { " " progress max="100" value=(percent) {} " " (percent) "%" }
                }
                (message(api::RESTORED))
            }
        }
        @if let Some((spec, source)) = cluster.spec.source.as_ref().zip(status.source.as_ref()) {
            @let (step, level) = migration_step(source.phase);
            @let first = first_step(cluster);
            section #migration {
                h2 { "Migration from " (spec.host) ":" (spec.port) }
                ol.steps {
                    @for (index, title) in [first, "Replicate", "Catch up", "Promote"].into_iter().enumerate() {
                        @let level = if index < step { Level::Ok } else { level };
                        li class=[(index <= step).then_some(level)] aria-current=[(index == step).then_some("step")] { (title) }
                    }
                }
                p {
                    strong { (source.phase) } " "
                    @if let Some(lag @ 1..) = source.lag_seconds { "At least " (lag) " s behind. " }
                    @if source.phase != SourcePhase::Promoted { (status.why.as_deref().unwrap_or_default()) }
                }
                (message("SourceMatches"))
            }
        }
    }
}

/// A demoted cluster becomes a standby without a copy.
fn first_step(cluster: &MySQLCluster) -> &'static str {
    let id = pending_demotion(cluster).or(last_demotion(cluster));
    if id.is_some() { "Demote" } else { "Copy" }
}

/// The index and the level of the current step.
fn migration_step(phase: SourcePhase) -> (usize, Level) {
    match phase {
        SourcePhase::Seeding | SourcePhase::DemotionPending | SourcePhase::Demoting => {
            (0, Level::Notice)
        }
        SourcePhase::Demoted => (0, Level::Warning),
        SourcePhase::Waiting | SourcePhase::Connecting | SourcePhase::Following => {
            (1, Level::Notice)
        }
        SourcePhase::Unreachable | SourcePhase::Stopped | SourcePhase::Diverged => {
            (1, Level::Warning)
        }
        SourcePhase::CatchingUp => (2, Level::Notice),
        SourcePhase::CaughtUp => (2, Level::Ok),
        SourcePhase::Promoting => (3, Level::Notice),
        SourcePhase::Promoted => (3, Level::Ok),
    }
}

fn event_section(
    (namespace, name): &(String, String),
    feed: &Feed<Event>,
    now: Timestamp,
) -> Markup {
    let events = feed.readable().filter(|event| {
        event.metadata.namespace.as_ref() == Some(namespace) && is_cluster_event(event, name)
    });
    let entries = events.map(entry_from_event);
    let mut entries: Vec<(Timestamp, TimelineEntry)> = entries
        .filter_map(|it| Some((it.last.or(it.at)?, it)))
        .collect();
    entries.sort_by_key(|(at, _)| Reverse(*at));
    entries.truncate(EVENTS_MAX);
    let axis = Axis::new(entries.iter().map(|(at, _)| *at), now);
    let level = |entry: &TimelineEntry| {
        if entry.warning {
            Level::Warning
        } else {
            Level::Notice
        }
    };
    // Warnings are drawn last, on top of the others.
    let marks = html! {
        @for shown in [Level::Notice, Level::Warning] {
            @for (at, entry) in entries.iter().filter(|(_, entry)| level(entry) == shown) {
                (axis.mark(*at, shown, &format!("{}: {}", time(*at), entry.reason)))
            }
        }
    };
    html! {
        section #events {
            h2 { "Events" }
            (banner(feed))
            @if !entries.is_empty() {
                (axis.draw("Events over time", &marks))
                div.scroll.events {
                    @for (at, entry) in &entries {
                        p.legend.(level(entry)) {
                            span.muted title=(time(*at)) { (at.strftime("%H:%M:%S")) } " "
                            strong { (entry.reason) } " " (entry.note)
                            @if entry.times > 1 { span.muted { " (" (entry.times) " times)" } }
                        }
                    }
                }
            } @else if feed.objects.is_some() {
                p { "No recent events. Kubernetes keeps them for an hour by default." }
            }
        }
    }
}

fn game_days(cluster: &MySQLCluster, feed: &Feed<GameDayRun>, context: &str) -> Markup {
    let is_ours = |run: &&GameDayRun| {
        run.namespace() == cluster.namespace() && run.spec.run.cluster == cluster.name_any()
    };
    let mut runs: Vec<&GameDayRun> = feed.readable().filter(is_ours).collect();
    runs.sort_by_key(|run| Reverse(run.creation_timestamp()));
    runs.truncate(RUNS_MAX);
    html! {
        // Game days are optional, so their CRD may be missing.
        @if !runs.is_empty() || cluster.spec.game_days.is_some() {
            section #game-days {
                h2 { "Game days" }
                (banner(feed))
                @if runs.is_empty() && feed.objects.is_some() { p { "No game day has run on this cluster." } }
                @for run in runs { (game_day(run, context)) }
            }
        }
    }
}

fn game_day(run: &GameDayRun, context: &str) -> Markup {
    let level = |verdict| match verdict {
        Some(Verdict::Pass) => Level::Ok,
        Some(Verdict::Fail) => Level::Critical,
        Some(Verdict::Aborted | Verdict::Invalid | Verdict::Refused) => Level::Warning,
        None => Level::Notice,
    };
    let (name, namespace) = (run.name_any(), run.namespace().unwrap_or_default());
    let mut status = run.status.clone().unwrap_or_default();
    // The final check of the writes can still change the verdict.
    status.verdict = status
        .verdict
        .filter(|_| status.phase == api::RunPhase::Finished);
    let result = |verdict: Option<Verdict>| {
        verdict.map_or_else(|| "In progress".to_owned(), |it| it.to_string())
    };
    html! {
        div.problem.(level(status.verdict)) {
            p {
                strong { (name) ": " (result(status.verdict)) } " "
                @if let Some(at) = &status.finished_at { span.muted { (time(at.0)) " " } }
                (status.why.as_deref().unwrap_or_default()) " "
                @if level(status.verdict) <= Level::Warning {
                    (runbook_link(Runbook::GameDayFailed, Some((&namespace, &run.spec.run.cluster))))
                }
            }
            p { @for drill in &status.drills { (badge(level(drill.verdict), &format!("{}: {}", drill.name, result(drill.verdict)))) " " } }
            (command(&format!("kubectl katazuke gameday report {name} -n {namespace} --html {name}.html{context}")))
        }
    }
}
