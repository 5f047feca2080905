//! Parses and validates the `mysql.katazuke.dev/switchover` annotation. Parsing is strict, because
//! a misread value could promote the wrong instance.

use crate::observed::{Observed, Request};
use crate::reason::AnnotationProblem;
use crate::record::{Ordinal, id_of};

impl Request {
    /// Parses `<id>` or `<id> to=<instance or ordinal>`. An instance name alone is both ID and
    /// target. Returns `None` for an empty value, and an invalid value as the error.
    pub fn parse(cluster: &str, text: &str) -> Result<Option<Self>, String> {
        let by_name = |word: &str| -> Option<Ordinal> {
            let number = word.strip_prefix(cluster)?.strip_prefix('-')?;
            number.parse().ok().map(Ordinal)
        };
        let by_number = |word: &str| word.parse().ok().map(Ordinal);
        let words: Vec<&str> = text.split_whitespace().collect();
        let (id, to) = match words.as_slice() {
            [] => return Ok(None),
            [id] => (id, by_name(id)),
            [id, to] => {
                let named = to.strip_prefix("to=");
                let to = named.and_then(|named| by_number(named).or_else(|| by_name(named)));
                (id, Some(to.ok_or_else(|| shown(&words.join(" ")))?))
            }
            [_, _, _, ..] => return Err(shown(&words.join(" "))),
        };
        match is_id(id) {
            true => Ok(Some(Self {
                id: (*id).to_owned(),
                to,
            })),
            false => Err(shown(&words.join(" "))),
        }
    }
}

/// Limits the size of the status, which stores the latest IDs.
const ID_BYTES_MAX: usize = 128;

/// Whether this is a valid request ID. Rejecting `=` catches `to=shop-1` without an ID.
pub fn is_id(word: &str) -> bool {
    let fits = (1..=ID_BYTES_MAX).contains(&word.len());
    fits && !word.contains('=') && !word.contains(char::is_whitespace)
}

/// Truncates user input for a message.
fn shown(text: &str) -> String {
    match text.char_indices().nth(ID_BYTES_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// The unhandled request, unless its target does not exist.
pub(crate) fn open(observed: &Observed) -> Option<&Request> {
    unanswered(observed).filter(|request| nobody(observed, request).is_none())
}

fn unanswered(observed: &Observed) -> Option<&Request> {
    let request = observed.request.as_ref()?;
    handled(observed, request).is_none().then_some(request)
}

/// The request's entry in `handled_requests`, if any.
fn handled<'o>(observed: &'o Observed, request: &Request) -> Option<&'o str> {
    let mut all = observed.record.handled_requests.iter();
    all.find(|handled| id_of(handled) == request.id)
        .map(String::as_str)
}

/// The handled requests with this one appended. The target is stored so that reusing the ID for
/// another target can be reported.
pub(crate) fn handled_with(observed: &Observed, id: &str, to: Option<Ordinal>) -> Vec<String> {
    observed.record.handled_with(&match to {
        Some(to) => format!("{id}{TO}{}", observed.name(to)),
        None => id.to_owned(),
    })
}

const TO: &str = " to=";

/// Reports a request that reuses a handled ID with a different target.
fn repeated(observed: &Observed) -> Option<AnnotationProblem> {
    let request = observed.request.as_ref()?;
    let to = observed.name(request.to?);
    let (id, before) = handled(observed, request)?.split_once(TO)?;
    (before != to).then(|| AnnotationProblem::SwitchoverIdReused {
        id: id.to_owned(),
        previous: before.to_owned(),
        target: to,
    })
}

/// The request's target, if no such instance exists.
fn nobody(observed: &Observed, request: &Request) -> Option<Ordinal> {
    request.to.filter(|to| !observed.instances.contains_key(to))
}

/// Rejects an annotation that is invalid, reuses an ID or names an unknown instance.
pub(crate) fn refused(observed: &Observed) -> Option<AnnotationProblem> {
    if let Some(to) = unanswered(observed).and_then(|request| nobody(observed, request)) {
        return Some(AnnotationProblem::SwitchoverTargetNotFound(to));
    }
    let malformed = observed.strange_request.clone();
    repeated(observed).or(malformed.map(AnnotationProblem::SwitchoverMalformed))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Option<(String, Option<u32>)>, String> {
        let read = Request::parse("shop", text)?;
        Ok(read.map(|Request { id, to }| (id, to.map(|to| to.0))))
    }

    #[test]
    fn a_request_is_an_id_and_perhaps_a_target() {
        for (text, id, to) in [
            ("r1", "r1", None),
            (" r1  to=2 ", "r1", Some(2)),
            ("r1 to=shop-1", "r1", Some(1)),
            ("shop-1", "shop-1", Some(1)),
            ("other-1", "other-1", None),
        ] {
            assert_eq!(read(text), Ok(Some((id.to_owned(), to))), "{text}");
        }
        assert_eq!(read(" "), Ok(None));
    }

    #[test]
    fn what_would_fill_the_status_is_no_id_and_is_not_repeated() {
        assert!(read(&"é".repeat(64)).is_ok());
        let refused = read(&"é".repeat(100_000)).unwrap_err();
        assert_eq!(refused, format!("{}…", "é".repeat(ID_BYTES_MAX)));
    }

    #[test]
    fn what_is_no_request_is_not_taken_for_one() {
        for text in [
            "to=shop-0",
            "to=shop-9",
            "to=shop-0 m8",
            "to=0 to=1",
            "m8 to shop-1",
            "m8 shop-1",
            "m8 to=shop-x",
            "m8 to=other-1",
            "m8 to=",
            "m8 to=shop-1 now",
        ] {
            assert_eq!(read(text), Err(text.to_owned()));
        }
    }
}
