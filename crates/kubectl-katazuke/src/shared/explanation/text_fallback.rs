//! Reads the text output of `katazuke explain`, for operators that have no `-o json`: the observed
//! state (`core::notation`), a line `---`, and the outcome. Unknown lines and tokens are ignored.
//!
//! `crates/katazuke/tests/explain.rs` includes this file, so it may depend only on `wire`.

use wire::explanation::{Explanation, Instance, Member, Record, State};

/// The keywords that the JSON output lists as an instance's states.
const STATE_KEYWORDS: &str = "writes source source-lag reads opening acks waiters receiver \
    applier-off receiver-error applier-error starting gated locked empty half-initialised \
    half-clone unreadable error silent noagent nopod podless no-claim self-fenced terminating \
    deleting trouble job full scarce";

pub(crate) fn parse(text: &str) -> Explanation {
    let (state, outcome) = text.split_once("---\n").unwrap_or((text, ""));
    let (diagnosis, next) = outcome.split_once('\n').unwrap_or((outcome, ""));
    let (situation, reason) = diagnosis.split_once(": ").unwrap_or((diagnosis, ""));
    let next = next.trim_end().split_terminator('\n');
    let mut explanation = Explanation {
        situation: situation.to_owned(),
        reason: reason.to_owned(),
        next: next.map(str::to_owned).collect(),
        ..Explanation::default()
    };
    for line in state.lines() {
        if let Some(comment) = line.strip_prefix("# ") {
            if let Some((_, at)) = comment.split_once(" as it was seen at ") {
                explanation.observed_at = Some(at.to_owned());
            }
        } else if let Some((subject, rest)) = line.split_once(": ") {
            if subject == "record" {
                explanation.record = parse_record(&tokenize(rest));
            } else if is_instance_name(subject) {
                let instance = parse_instance(subject, tokenize(rest));
                explanation.instances.push(instance);
            }
        }
    }
    explanation
}

/// Matches `<cluster>-<ordinal>`. Other lines start with a keyword.
fn is_instance_name(name: &str) -> bool {
    name.rsplit_once('-')
        .is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok())
}

/// Splits a line into `key`, `key=value` and `key="a message"`, up to a comment.
fn tokenize(line: &str) -> Vec<State> {
    let mut quoted = false;
    line.split(|c: char| {
        quoted ^= c == '"';
        c.is_whitespace() && !quoted
    })
    .filter(|token| !token.is_empty())
    .take_while(|token| *token != "#")
    .map(|token| match token.split_once('=') {
        None => State::flag(token),
        Some((key, text)) if text.starts_with('"') => {
            State::with_message(key, text.trim_matches('"'))
        }
        Some((key, value)) => State::with_value(key, value),
    })
    .collect()
}

fn value<'a>(tokens: &'a [State], key: &str) -> Option<&'a str> {
    let token = tokens.iter().find(|token| token.name == key)?;
    token.value.as_deref()
}

fn parse_record(tokens: &[State]) -> Option<Record> {
    let ackers = value(tokens, "ackers").unwrap_or_default();
    Some(Record {
        version: value(tokens, "v")?.parse().ok()?,
        epoch: value(tokens, "e")?.parse().ok()?,
        k: value(tokens, "k")?.parse().ok()?,
        primary: value(tokens, "primary").and_then(parse_member),
        ackers: ackers.split(',').filter_map(parse_member).collect(),
    })
}

/// Parses `<ordinal>/<server UUID>[/<incarnation>]`.
fn parse_member(text: &str) -> Option<Member> {
    let mut parts = text.split('/');
    Some(Member {
        ordinal: parts.next()?.parse().ok()?,
        server_uuid: parts.next()?.to_owned(),
    })
}

fn parse_instance(name: &str, tokens: Vec<State>) -> Instance {
    let text = |key| value(&tokens, key).map(str::to_owned);
    let is_state = |token: &State| STATE_KEYWORDS.split(' ').any(|key| key == token.name);
    Instance {
        name: name.to_owned(),
        role: text("role"),
        server_uuid: text("running"),
        source_uuid: text("from"),
        lag_seconds: value(&tokens, "lag").and_then(|lag| lag.parse().ok()),
        executed: text("executed"),
        states: tokens.into_iter().filter(is_state).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokenizes_quoted_values_and_comments() {
        assert_eq!(
            tokenize(r#"running=a applier-error="no such table: 'x y'" acks # not seen"#),
            [
                State::with_value("running", "a"),
                State::with_message("applier-error", "no such table: 'x y'"),
                State::flag("acks"),
            ]
        );
    }

    #[test]
    fn parses_snapshot_and_ignores_unknown_lines() {
        let text = "# db/a-b as it was seen at noon\nspec: replicas=2\nrecord: v=7 e=2 primary=0/a k=1 ackers=1/b/i2\n\
                    left: volume=1\nfrom-later: x=1\na-b-0: running=a writes\na-b-1: silent=6s\n\
                    ---\nHealthy: all is well: it is\nwait: for a\nwait: for b\n";
        let member = |ordinal, uuid: &str| Member {
            ordinal,
            server_uuid: uuid.to_owned(),
        };
        let expected = Explanation {
            switchovers: Vec::new(),
            observed_at: Some("noon".to_owned()),
            situation: "Healthy".to_owned(),
            reason: "all is well: it is".to_owned(),
            next: vec!["wait: for a".to_owned(), "wait: for b".to_owned()],
            record: Some(Record {
                version: 7,
                epoch: 2,
                k: 1,
                primary: Some(member(0, "a")),
                ackers: vec![member(1, "b")],
            }),
            instances: vec![
                Instance {
                    name: "a-b-0".to_owned(),
                    server_uuid: Some("a".to_owned()),
                    states: vec![State::flag("writes")],
                    ..Instance::default()
                },
                Instance {
                    name: "a-b-1".to_owned(),
                    states: vec![State::with_value("silent", "6s")],
                    ..Instance::default()
                },
            ],
        };
        assert_eq!(parse(text), expected);
        assert_eq!(parse(""), Explanation::default());
    }
}
