//! Parses the output of `katazuke explain`: the observed state (`core::notation`) above the
//! separator and the outcome below it. Unknown tokens are ignored, because the operator may be
//! newer than the plugin.

/// Separates the observed state from the outcome.
pub(crate) const LINE: &str = "---\n";

/// The parsed output of `explain`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Picture<'a> {
    /// The observation time, unparsed.
    pub(crate) at: Option<&'a str>,
    /// The HA record.
    pub(crate) record: Words<'a>,
    /// The name and state of each instance, in order.
    pub(crate) instances: Vec<(&'a str, Words<'a>)>,
    /// The name of the situation.
    pub(crate) situation: &'a str,
    /// The operator's next action, or the reason it is waiting.
    pub(crate) next: &'a str,
}

/// The tokens of one line.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Words<'a> {
    words: Vec<&'a str>,
    /// The comment after `#`.
    pub(crate) remark: Option<&'a str>,
}

impl<'a> Words<'a> {
    /// Splits at whitespace outside double quotes.
    fn read(text: &'a str) -> Self {
        let mut words = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            if let Some(remark) = rest.strip_prefix("# ") {
                let remark = Some(remark);
                return Self { words, remark };
            }
            let mut quoted = false;
            let end = rest.find(|c: char| {
                quoted ^= c == '"';
                c.is_whitespace() && !quoted
            });
            let (word, after) = rest.split_at(end.unwrap_or(rest.len()));
            words.push(word);
            rest = after.trim_start();
        }
        Self {
            words,
            remark: None,
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &'a str> {
        self.words.iter().copied()
    }

    pub(crate) fn has(&self, word: &str) -> bool {
        self.words.contains(&word)
    }

    /// Returns the value of a `key=value` token.
    pub(crate) fn value(&self, key: &str) -> Option<&'a str> {
        let mut words = self.words.iter();
        words.find_map(|word| word.strip_prefix(key)?.strip_prefix('='))
    }

    pub(crate) fn number<N: std::str::FromStr>(&self, key: &str) -> Option<N> {
        self.value(key)?.parse().ok()
    }
}

impl<'a> Picture<'a> {
    /// Parses the operator's output. Every part is optional.
    pub(crate) fn read(text: &'a str) -> Self {
        let (above, below) = text.split_once(LINE).unwrap_or((text, ""));
        let (judged, next) = below.split_once('\n').unwrap_or((below, ""));
        let (situation, _why) = judged.split_once(": ").unwrap_or((judged, ""));
        let mut picture = Self {
            at: None,
            record: Words::default(),
            instances: Vec::new(),
            situation,
            next: next.trim_end(),
        };
        for line in above.lines() {
            if let Some((_, at)) = line
                .strip_prefix("# ")
                .and_then(|remark| remark.split_once(" as it was seen at "))
            {
                picture.at = Some(at);
            }
            match line.split_once(": ") {
                Some(("record", words)) => picture.record = Words::read(words),
                Some((name, words)) if is_instance(name) => {
                    picture.instances.push((name, Words::read(words)));
                }
                Some(_) | None => {}
            }
        }
        picture
    }

    /// Returns the (ordinal, server UUID) of each HA record member, written as in `0/c/i4`.
    pub(crate) fn members(&self) -> Vec<(&'a str, &'a str)> {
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
fn is_instance(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(_, ordinal)| {
        !ordinal.is_empty() && ordinal.chars().all(|c| c.is_ascii_digit())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_is_one_word_and_a_remark_is_none() {
        let words =
            Words::read(r#"running=a applier-error="no such table: 'x y'" acks # not seen"#);
        assert_eq!(
            words.value("applier-error"),
            Some("\"no such table: 'x y'\"")
        );
        assert!(words.has("acks") && !words.has("not") && !words.has("such"));
        assert_eq!(words.remark, Some("not seen"));
        assert_eq!(words.value("run"), None);
    }

    #[test]
    fn a_picture_is_taken_apart_and_unknown_lines_are_passed_over() {
        let text = "# db/a-b as it was seen at noon\nspec: replicas=2\nrecord: v=7 e=2 primary=0/a k=1 ackers=1/b/i2\n\
                    left: volume=1\nfrom-later: x=1\na-b-0: running=a writes\na-b-1: silent=6s\n\
                    ---\nHealthy: all is well: it is\nwait: for a\nwait: for b\n";
        let picture = Picture::read(text);
        assert_eq!(picture.at, Some("noon"));
        let names: Vec<&str> = picture.instances.iter().map(|(name, _)| *name).collect();
        assert_eq!(names, ["a-b-0", "a-b-1"]);
        assert_eq!(picture.record.number("v"), Some(7_u64));
        assert_eq!(picture.members(), [("0", "a"), ("1", "b")]);
        assert_eq!(picture.situation, "Healthy");
        assert_eq!(picture.next, "wait: for a\nwait: for b");
        assert_eq!(Picture::read("").instances, []);
    }
}
