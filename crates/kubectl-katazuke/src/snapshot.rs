//! Parses the output of `katazuke explain`: the observed state (`core::notation`) above the
//! separator and the outcome below it. Unknown tokens are ignored, because the operator may be
//! newer than the plugin.

/// Separates the observed state from the outcome.
pub(crate) const OUTCOME_SEPARATOR: &str = "---\n";

/// The parsed output of `explain`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClusterSnapshot<'a> {
    /// The observation time, unparsed.
    pub(crate) observed_at: Option<&'a str>,
    /// The HA record.
    pub(crate) record: LineTokens<'a>,
    /// The name and state of each instance, in order.
    pub(crate) instances: Vec<(&'a str, LineTokens<'a>)>,
    /// The name of the situation.
    pub(crate) situation: &'a str,
    /// The operator's next action, or the reason it is waiting.
    pub(crate) next_action: &'a str,
}

/// The tokens of one line.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct LineTokens<'a> {
    tokens: Vec<&'a str>,
    /// The comment after `#`.
    pub(crate) comment: Option<&'a str>,
}

impl<'a> LineTokens<'a> {
    /// Splits at whitespace outside double quotes.
    fn parse(text: &'a str) -> Self {
        let mut tokens = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            if let Some(comment) = rest.strip_prefix("# ") {
                let comment = Some(comment);
                return Self { tokens, comment };
            }
            let mut quoted = false;
            let end = rest.find(|c: char| {
                quoted ^= c == '"';
                c.is_whitespace() && !quoted
            });
            let (token, after) = rest.split_at(end.unwrap_or(rest.len()));
            tokens.push(token);
            rest = after.trim_start();
        }
        Self {
            tokens,
            comment: None,
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &'a str> {
        self.tokens.iter().copied()
    }

    pub(crate) fn contains(&self, token: &str) -> bool {
        self.tokens.contains(&token)
    }

    pub(crate) fn value(&self, key: &str) -> Option<&'a str> {
        let mut tokens = self.tokens.iter();
        tokens.find_map(|token| token.strip_prefix(key)?.strip_prefix('='))
    }

    pub(crate) fn number<N: std::str::FromStr>(&self, key: &str) -> Option<N> {
        self.value(key)?.parse().ok()
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Parses the operator's output. Every part is optional.
    pub(crate) fn parse(text: &'a str) -> Self {
        let (state, outcome) = text.split_once(OUTCOME_SEPARATOR).unwrap_or((text, ""));
        let (diagnosis, next) = outcome.split_once('\n').unwrap_or((outcome, ""));
        let (situation, _reason) = diagnosis.split_once(": ").unwrap_or((diagnosis, ""));
        let mut snapshot = Self {
            observed_at: None,
            record: LineTokens::default(),
            instances: Vec::new(),
            situation,
            next_action: next.trim_end(),
        };
        for line in state.lines() {
            if let Some((_, at)) = line
                .strip_prefix("# ")
                .and_then(|comment| comment.split_once(" as it was seen at "))
            {
                snapshot.observed_at = Some(at);
            }
            match line.split_once(": ") {
                Some(("record", tokens)) => snapshot.record = LineTokens::parse(tokens),
                Some((name, tokens)) if is_instance_name(name) => {
                    snapshot.instances.push((name, LineTokens::parse(tokens)));
                }
                Some(_) | None => {}
            }
        }
        snapshot
    }

    /// Returns the (ordinal, server UUID) of each HA record member, written as in `0/c/i4`.
    pub(crate) fn ha_members(&self) -> Vec<(&'a str, &'a str)> {
        let named = [self.record.value("primary"), self.record.value("ackers")];
        let members = named.into_iter().flatten().flat_map(|list| list.split(','));
        members
            .filter_map(|member| {
                let mut parts = member.split('/');
                Some((parts.next()?, parts.next()?))
            })
            .collect()
    }
}

/// Matches `<cluster>-<ordinal>`. Other lines start with a keyword.
fn is_instance_name(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(_, ordinal)| {
        !ordinal.is_empty() && ordinal.chars().all(|c| c.is_ascii_digit())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokenizes_quoted_values_and_comments() {
        let tokens =
            LineTokens::parse(r#"running=a applier-error="no such table: 'x y'" acks # not seen"#);
        assert_eq!(
            tokens.value("applier-error"),
            Some("\"no such table: 'x y'\"")
        );
        assert!(tokens.contains("acks") && !tokens.contains("not") && !tokens.contains("such"));
        assert_eq!(tokens.comment, Some("not seen"));
        assert_eq!(tokens.value("run"), None);
    }

    #[test]
    fn parses_snapshot_and_ignores_unknown_lines() {
        let text = "# db/a-b as it was seen at noon\nspec: replicas=2\nrecord: v=7 e=2 primary=0/a k=1 ackers=1/b/i2\n\
                    left: volume=1\nfrom-later: x=1\na-b-0: running=a writes\na-b-1: silent=6s\n\
                    ---\nHealthy: all is well: it is\nwait: for a\nwait: for b\n";
        let snapshot = ClusterSnapshot::parse(text);
        assert_eq!(snapshot.observed_at, Some("noon"));
        let names: Vec<&str> = snapshot.instances.iter().map(|(name, _)| *name).collect();
        assert_eq!(names, ["a-b-0", "a-b-1"]);
        assert_eq!(snapshot.record.number("v"), Some(7_u64));
        assert_eq!(snapshot.ha_members(), [("0", "a"), ("1", "b")]);
        assert_eq!(snapshot.situation, "Healthy");
        assert_eq!(snapshot.next_action, "wait: for a\nwait: for b");
        assert_eq!(ClusterSnapshot::parse("").instances, []);
    }
}
