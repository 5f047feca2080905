//! Parses and formats a standby's source: `source=follow` in the spec, and `source=following`,
//! optionally with `source-lag=80` or `source-detail="…"`, on its primary.

use super::parse::parse_gtids;
use super::print::format_gtids;
use super::print_snapshot::LineBuilder;
use super::tokens::{Result, Tokens};
use crate::observed::{SourceLink, SourceRequest, SourceState};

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
    Ok(Some(SourceLink { state, lag_seconds }))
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
}
