//! The frame of every page, and the elements that several pages use.

use api::{Level, Runbook};
use k8s_openapi::jiff::Timestamp;
use maud::{DOCTYPE, Markup, html};

use super::manual::runbook_link;
use crate::shared::fleet::feed::Feed;
use crate::shared::fleet::problem::Problem;
use crate::shared::narrative::say_once;
use crate::shared::text::context_reminder;

pub(super) fn page(token: &str, title: &str, notice: Option<&str>, sections: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Katazuke" }
                base href={ "/" (token) "/" };
                link rel="icon" href="data:,";
                link rel="stylesheet" href="page.css";
                script type="module" src="page.js" {}
            }
            body {
                header {
                    a.brand href="." { "Katazuke" }
                    input #filter type="search" placeholder="Filter clusters" aria-label="Filter clusters";
                }
                p #disconnected .banner role="alert" hidden {
                    "This page is out of date, because kubectl katazuke dashboard does not respond. "
                    "Run it again, and open the address that it prints."
                }
                main tabindex="-1" {
                    div {
                        @if let Some(notice) = notice {
                            p.banner role="alert" {
                                (notice) " " (runbook_link(Runbook::OperatorNotLeading, None))
                            }
                        }
                    }
                    (sections)
                }
            }
        }
    }
}

/// Says that a feed is still loading, or why it is not current.
pub(super) fn banner<K>(feed: &Feed<K>) -> Markup {
    html! {
        @if let Some(notice) = feed.notice() {
            p.banner role="alert" { (notice) }
        } @else if !feed.has_answered() {
            p.muted { "Waiting for the API server…" }
        }
    }
}

/// Like [`banner`], for the feed that the whole page shows. A failure takes the color from what follows.
pub(super) fn page_banner<K>(feed: &Feed<K>) -> Markup {
    html! { div.outdated[feed.failure.is_some()] { (banner(feed)) } }
}

pub(super) fn badge(level: Level, text: &str) -> Markup {
    html! { span.badge.(level) { (text) } }
}

pub(super) fn command(text: &str) -> Markup {
    html! { div.command { code { (text) } button type="button" { "Copy" } } }
}

pub(super) fn problem(
    problem: &Problem,
    cluster: (&str, &str),
    instances: &[&str],
    context: &str,
) -> Markup {
    let message = say_once(std::slice::from_ref(&problem.message), instances).join(" ");
    html! {
        div.problem.(problem.level) {
            p {
                strong { (problem.reason) } " " (message) " "
                (runbook_link(problem.runbook, Some(cluster)))
            }
            @if let Some(reminder) = context_reminder(&problem.message, context) { p { (reminder) } }
            (command(&format!("{}{context}", problem.command)))
        }
    }
}

pub(super) fn time(at: Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}
