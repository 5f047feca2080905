//! Parses and formats a standby's source: `source=follow` in the spec, and `source=following`,
//! optionally with `source-lag=80`, `source-detail="…"`, `source-different="…"` (or `-pending`,
//! `-equal`) and `source-replica-of="host"` (or `source-stopped-replica-of`, `source-in-group`), on
//! its primary.

use super::parse::parse_gtids;
use super::print::format_gtids;
use super::print_snapshot::LineBuilder;
use super::tokens::{Result, Tokens};
use crate::observed::{Comparison, SourceLink, SourceRequest, SourceState, Upstream};

pub(super) fn parse_request(tokens: &Tokens) -> Result<Option<SourceRequest>> {
    Ok(Some(match tokens.get("source") {
        None => return Ok(None),
        Some("follow") => SourceRequest::Follow,
        Some("promote") => SourceRequest::Promote,
        Some("force") => SourceRequest::ForcePromote,
        Some(other) => return Err(format!("unknown source request `{other}`")),
    }))
}

pub(super) fn request_keyword(request: SourceRequest) -> &'static str {
    match request {
        SourceRequest::Follow => "follow",
        SourceRequest::Promote => "promote",
        SourceRequest::ForcePromote => "force",
    }
}

pub(super) fn parse_link(tokens: &Tokens) -> Result<Option<SourceLink>> {
    let detail = || tokens.get("source-detail").unwrap_or_default();
    let state = match tokens.get("source") {
        None => return Ok(None),
        Some("connecting") => SourceState::Connecting,
        Some("unreachable") => SourceState::Unreachable(detail().to_owned()),
        Some("stopped") => SourceState::Stopped(detail().to_owned()),
        Some("diverged") => SourceState::Diverged(parse_gtids(detail())?),
        Some("following") => SourceState::Following,
        Some("catching-up") => SourceState::CatchingUp,
        Some("caught-up") => SourceState::CaughtUp,
        Some(other) => return Err(format!("unknown source state `{other}`")),
    };
    let lag_seconds = tokens.number("source-lag", 0)?;
    let text = |key| tokens.get(key).map(str::to_owned);
    let channel = |key, is_running| text(key).map(|host| Upstream::Channel { host, is_running });
    Ok(Some(SourceLink {
        state,
        lag_seconds,
        comparison: text("source-pending")
            .map(Comparison::Pending)
            .or_else(|| text("source-equal").map(Comparison::Equal))
            .or_else(|| text("source-different").map(Comparison::Different)),
        upstream: channel("source-replica-of", true)
            .or_else(|| channel("source-stopped-replica-of", false))
            .or_else(|| tokens.has("source-in-group").then_some(Upstream::Group)),
    }))
}

pub(super) fn write_link(line: &mut LineBuilder, link: &SourceLink) {
    let (keyword, detail) = match &link.state {
        SourceState::Connecting => ("connecting", None),
        SourceState::Unreachable(error) => ("unreachable", Some(error.clone())),
        SourceState::Stopped(cause) => ("stopped", Some(cause.clone())),
        SourceState::Diverged(gtids) => ("diverged", Some(format_gtids(gtids))),
        SourceState::Following => ("following", None),
        SourceState::CatchingUp => ("catching-up", None),
        SourceState::CaughtUp => ("caught-up", None),
    };
    line.value("source", keyword);
    line.quoted("source-detail", detail.as_deref());
    line.value_unless_default("source-lag", link.lag_seconds, &0);
    match &link.comparison {
        Some(Comparison::Pending(message)) => line.quoted("source-pending", Some(message)),
        Some(Comparison::Equal(message)) => line.quoted("source-equal", Some(message)),
        Some(Comparison::Different(message)) => line.quoted("source-different", Some(message)),
        None => {}
    }
    match &link.upstream {
        Some(Upstream::Channel { host, is_running }) => {
            if *is_running {
                line.quoted("source-replica-of", Some(host));
            } else {
                line.quoted("source-stopped-replica-of", Some(host));
            }
        }
        Some(Upstream::Group) => line.flag_if(true, "source-in-group"),
        None => {}
    }
}
