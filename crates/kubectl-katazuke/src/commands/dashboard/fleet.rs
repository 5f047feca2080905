//! The list of clusters.

use api::MySQLCluster;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::layout::{badge, page_banner};
use super::manual::runbook_link;
use crate::shared::fleet::Scope;
use crate::shared::fleet::feed::Feed;
use crate::shared::fleet::summary::{Summary, Surroundings, count_levels, summaries};

pub(super) fn sections(
    scope: &Scope,
    feed: &Feed<MySQLCluster>,
    surroundings: Surroundings<'_>,
    now: Timestamp,
) -> Markup {
    let clusters = feed
        .objects
        .as_ref()
        .map(|it| summaries(it, surroundings, now));
    html! {
        (page_banner(feed))
        div.title {
            h1 { "Clusters" @if let Some(namespace) = &scope.namespace { " in " (namespace) } }
            @for (level, count) in count_levels(clusters.as_deref().unwrap_or_default()) {
                (badge(level, &format!("{count} {level}")))
            }
        }
        @match clusters.as_deref() {
            None => {}
            Some([]) => section { p { (scope.empty_message()) " A new one appears here at once." } }
            Some(clusters) => section {
                table #clusters {
                    thead { tr {
                        @for title in ["Cluster", "Level", "Ready", "Failover", "Equal", "Verified backup", "Maintenance", "Cause"] {
                            th { (title) }
                        }
                    } }
                    tbody { @for cluster in clusters { (row(cluster, now)) } }
                }
                p #unmatched .muted hidden { "No cluster matches the filter." }
            }
        }
    }
}

fn row(cluster: &Summary, now: Timestamp) -> Markup {
    let Summary {
        namespace, name, ..
    } = cluster;
    html! {
        tr {
            td { a href={ "clusters/" (namespace) "/" (name) } { span.muted { (namespace) "/" } (name) } }
            td { (badge(cluster.level, &cluster.level.to_string())) }
            td data-title="Ready" { (cluster.instances_text()) }
            td data-title="Failover" { (cluster.failover_text()) }
            td data-title="Equal" { (cluster.equality_text(now)) }
            td data-title="Verified backup" { (cluster.backup_text(now)) }
            td data-title="Maintenance" { (cluster.maintenance_text(now)) }
            td.cause {
                @if let Some((worst, others)) = cluster.problems.split_first() {
                    (cluster.cause()) " "
                    @if !others.is_empty() { span.muted { "(+" (others.len()) " more) " } }
                    (runbook_link(worst.runbook, Some((namespace, name))))
                } @else {
                    span.muted { (cluster.situation_text()) }
                }
            }
        }
    }
}
