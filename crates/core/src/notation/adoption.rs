//! The `adoption:` line of a snapshot, such as `adoption: foreign-data malformed`.

use super::tokens::Result;
use crate::observed::{AdoptionFacts, IgnoredAdoption};

const FOREIGN_DATA: &str = "foreign-data";

pub(super) fn parse(facts: &mut AdoptionFacts, text: &str) -> Result<()> {
    for word in text.split_whitespace() {
        match IgnoredAdoption::KEYWORDS.iter().find(|it| it.1 == word) {
            Some((ignored, _)) => facts.ignored = Some(*ignored),
            None if word == FOREIGN_DATA => facts.has_foreign_data = true,
            None => return Err(format!("unknown adoption keyword `{word}`")),
        }
    }
    Ok(())
}

pub(super) fn format(facts: AdoptionFacts) -> Option<String> {
    let mut keywords = IgnoredAdoption::KEYWORDS.into_iter();
    let ignored = keywords.find(|it| Some(it.0) == facts.ignored);
    let foreign = facts.has_foreign_data.then_some(FOREIGN_DATA);
    let words: Vec<&str> = foreign.into_iter().chain(ignored.map(|it| it.1)).collect();
    (!words.is_empty()).then(|| format!("adoption: {}", words.join(" ")))
}
