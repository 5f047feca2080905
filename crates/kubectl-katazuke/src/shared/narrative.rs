//! Joins the messages of a status, so that each thing is said once.

use std::collections::BTreeSet;

/// Consecutive sentences about one instance, or about none.
struct Passage<'a> {
    instance: Option<&'a str>,
    sentences: Vec<&'a str>,
    /// The instances of which the same was said.
    others: BTreeSet<&'a str>,
    /// The instance whose first sentences were merged into an earlier passage.
    continues: Option<&'a str>,
    begins_paragraph: bool,
}

impl Passage<'_> {
    /// Whether it begins with all sentences of `other`, apart from the instance's name.
    fn repeats(&self, other: &Self) -> bool {
        let Some((own_name, other_name)) = self.instance.zip(other.instance) else {
            return false;
        };
        let mut pairs = self.sentences.iter().zip(&other.sentences);
        self.sentences.len() >= other.sentences.len()
            && pairs.all(|(own, theirs)| own.replace(own_name, other_name) == *theirs)
    }
}

/// Returns the paragraphs. `instances` are the names that the messages can begin a sentence with.
pub(crate) fn say_once(messages: &[String], instances: &[&str]) -> Vec<String> {
    let mut kept: Vec<Passage<'_>> = Vec::new();
    // The operator joins unrelated parts of `status.why` with this mark.
    for part in messages.iter().flat_map(|it| it.split(" · ")) {
        for mut passage in passages(part, instances) {
            if let Some(earlier) = kept.iter_mut().find(|it| passage.repeats(it)) {
                let other = passage.instance.take();
                earlier
                    .others
                    .extend(other.filter(|_| other != earlier.instance));
                passage.continues = other;
                passage.sentences.drain(..earlier.sentences.len());
            }
            kept.push(passage);
        }
    }
    let (mut said, mut paragraphs) = (BTreeSet::new(), Vec::<Vec<String>>::new());
    for passage in kept {
        let mut sentences: Vec<String> = passage.sentences.into_iter().map(str::to_owned).collect();
        if let Some(name) = passage.instance.filter(|_| !passage.others.is_empty()) {
            let others = Vec::from_iter(passage.others).join(" and ");
            sentences[0].insert_str(name.len(), &format!(" (like {others})"));
        }
        if let Some((name, first)) = passage.continues.zip(sentences.first_mut())
            && ["It ", "Its ", "Cause: "]
                .iter()
                .any(|it| first.starts_with(it))
        {
            first.insert_str(0, &format!("{name}: "));
        }
        let sentences = sentences.into_iter().filter(|it| said.insert(it.clone()));
        match paragraphs.last_mut() {
            Some(paragraph) if !passage.begins_paragraph => paragraph.extend(sentences),
            Some(_) | None => paragraphs.push(sentences.collect()),
        }
    }
    paragraphs.retain(|it| !it.is_empty());
    paragraphs.iter().map(|it| it.join(" ")).collect()
}

fn passages<'a>(text: &'a str, instances: &[&'a str]) -> Vec<Passage<'a>> {
    let mut passages: Vec<Passage<'_>> = Vec::new();
    for sentence in sentences(text) {
        let subject = sentence.split([' ', ':']).next();
        let instance = instances.iter().copied().find(|it| Some(*it) == subject);
        match passages.last_mut() {
            Some(last) if instance.is_none() => last.sentences.push(sentence),
            Some(_) | None => passages.push(Passage {
                instance,
                sentences: vec![sentence],
                others: BTreeSet::new(),
                continues: None,
                begins_paragraph: passages.is_empty(),
            }),
        }
    }
    passages
}

/// A period within a command or a quoted name ends no sentence.
pub(crate) fn sentences(text: &str) -> impl Iterator<Item = &str> {
    let ends = text.match_indices(". ").map(|(at, _)| at + 1);
    let ends = ends.filter(|at| text[..*at].matches('`').count().is_multiple_of(2));
    let mut start = 0;
    let sentences = ends.chain([text.len()]);
    sentences
        .map(move |end| text[std::mem::replace(&mut start, end)..end].trim())
        .filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_instance_that_a_further_sentence_is_about() {
        let message = "a-0 is down. a-1 is down. Its PVC is lost.".to_owned();
        assert_eq!(
            say_once(&[message], &["a-0", "a-1"]),
            ["a-0 (like a-1) is down. a-1: Its PVC is lost."]
        );
    }

    #[test]
    fn merges_only_the_instances_that_share_a_cause() {
        let messages = [
            "No writes. a-0 is down. Cause: x. a-1 is down. Cause: y. a-2 is down. Cause: x. Act. · Other.",
            "a-2 is down. Cause: x.",
            "No writes. Run `a. b`. Run `a. c`.",
        ];
        assert_eq!(
            say_once(&messages.map(str::to_owned), &["a-0", "a-1", "a-2"]),
            [
                "No writes. a-0 (like a-2) is down. Cause: x. a-1 is down. Cause: y. Act.",
                "Other.",
                "Run `a. b`. Run `a. c`."
            ]
        );
    }
}
