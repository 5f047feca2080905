//! Parses and validates the `mysql.katazuke.dev/switchover` annotation. Parsing is strict, because
//! a misread value could promote the wrong instance.

use crate::observed::{Observed, SwitchoverRequest};
use crate::reason::AnnotationProblem;
use crate::record::{Ordinal, request_id};

impl SwitchoverRequest {
    /// Parses `<id>` or `<id> to=<instance or ordinal>`. An instance name alone is both ID and
    /// target. Returns `None` for an empty value, and an invalid value as the error.
    pub fn parse(cluster: &str, text: &str) -> Result<Option<Self>, String> {
        let by_name = |token: &str| -> Option<Ordinal> {
            let number = token.strip_prefix(cluster)?.strip_prefix('-')?;
            number.parse().ok().map(Ordinal)
        };
        let by_number = |token: &str| token.parse().ok().map(Ordinal);
        let tokens: Vec<&str> = text.split_whitespace().collect();
        let (id, to) = match tokens.as_slice() {
            [] => return Ok(None),
            [id] => (id, by_name(id)),
            [id, to] => {
                let named = to.strip_prefix("to=");
                let to = named.and_then(|named| by_number(named).or_else(|| by_name(named)));
                (
                    id,
                    Some(to.ok_or_else(|| truncate_for_display(&tokens.join(" ")))?),
                )
            }
            [_, _, _, ..] => return Err(truncate_for_display(&tokens.join(" "))),
        };
        if is_valid_id(id) {
            Ok(Some(Self {
                id: (*id).to_owned(),
                to,
            }))
        } else {
            Err(truncate_for_display(&tokens.join(" ")))
        }
    }
}

/// Limits the size of the status, which stores the latest IDs.
const ID_BYTES_MAX: usize = 128;

/// Whether this is a valid request ID. Rejecting `=` catches `to=shop-1` without an ID.
pub fn is_valid_id(token: &str) -> bool {
    let fits = (1..=ID_BYTES_MAX).contains(&token.len());
    fits && !token.contains('=') && !token.contains(char::is_whitespace)
}

/// Truncates user input for a message.
fn truncate_for_display(text: &str) -> String {
    match text.char_indices().nth(ID_BYTES_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// The unhandled request, unless its target does not exist.
pub(crate) fn pending_request(observed: &Observed) -> Option<&SwitchoverRequest> {
    unhandled_request(observed).filter(|request| unknown_target(observed, request).is_none())
}

fn unhandled_request(observed: &Observed) -> Option<&SwitchoverRequest> {
    let request = observed.request.as_ref()?;
    handled_entry(observed, request)
        .is_none()
        .then_some(request)
}

/// The request's entry in `handled_requests`, if any.
fn handled_entry<'o>(observed: &'o Observed, request: &SwitchoverRequest) -> Option<&'o str> {
    observed
        .record
        .handled_requests
        .iter()
        .find(|handled| request_id(handled) == request.id)
        .map(String::as_str)
}

/// The handled requests with this one appended. The target is stored so that reusing the ID for
/// another target can be reported.
pub(crate) fn handled_requests_with(
    observed: &Observed,
    id: &str,
    to: Option<Ordinal>,
) -> Vec<String> {
    observed.record.handled_requests_with(&match to {
        Some(to) => format!("{id}{TARGET_SEPARATOR}{}", observed.name(to)),
        None => id.to_owned(),
    })
}

const TARGET_SEPARATOR: &str = " to=";

/// Reports a request that reuses a handled ID with a different target.
fn reused_id_reason(observed: &Observed) -> Option<AnnotationProblem> {
    let request = observed.request.as_ref()?;
    let to = observed.name(request.to?);
    let (id, before) = handled_entry(observed, request)?.split_once(TARGET_SEPARATOR)?;
    (before != to).then(|| AnnotationProblem::SwitchoverIdReused {
        id: id.to_owned(),
        previous: before.to_owned(),
        target: to,
    })
}

/// The request's target, if no such instance exists.
fn unknown_target(observed: &Observed, request: &SwitchoverRequest) -> Option<Ordinal> {
    request.to.filter(|to| !observed.instances.contains_key(to))
}

/// Rejects an annotation that is invalid, reuses an ID or names an unknown instance.
pub(crate) fn rejected_request(observed: &Observed) -> Option<AnnotationProblem> {
    if let Some(to) =
        unhandled_request(observed).and_then(|request| unknown_target(observed, request))
    {
        return Some(AnnotationProblem::SwitchoverTargetNotFound(to));
    }
    let malformed = observed.invalid_request.clone();
    reused_id_reason(observed).or(malformed.map(AnnotationProblem::SwitchoverMalformed))
}
