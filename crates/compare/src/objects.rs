//! The digests of named objects, such as tables and accounts, and the description of a mismatch.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
};

use crate::settle::{Digests, Pair};

/// The aspect that every existing object has.
pub(crate) const EXISTENCE: &str = "";

/// An object's description, such as "table `d`.`t`", and one of its aspects, such as "indexes".
pub(crate) type Aspect = (String, &'static str);

#[derive(Default)]
pub(crate) struct Objects(pub(crate) Digests<Aspect>);

impl Objects {
    /// Adds a value to an aspect. The order of the values does not matter.
    pub(crate) fn add(&mut self, object: &str, aspect: &'static str, value: impl Hash) {
        self.0.entry((object.to_owned(), EXISTENCE)).or_default();
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        let digest = self.0.entry((object.to_owned(), aspect)).or_default();
        digest.rows += 1;
        digest.sum += u128::from(hasher.finish());
    }

    pub(crate) fn contains(&self, object: &str) -> bool {
        self.0.contains_key(&(object.to_owned(), EXISTENCE))
    }
}

pub(crate) fn describe(different: &BTreeMap<Aspect, Pair>) -> Vec<String> {
    let aspects: Vec<_> = different.iter().collect();
    let objects = aspects.chunk_by(|(a, _), (b, _)| a.0 == b.0);
    let descriptions = objects.filter_map(|aspects| {
        Some(match aspects.first()? {
            ((object, EXISTENCE), [_, None]) => format!("{object} is missing"),
            ((object, EXISTENCE), _) => format!("{object} does not exist on the source"),
            ((object, _), _) => {
                let names: Vec<_> = aspects.iter().map(|(key, _)| key.1).collect();
                format!("{object} differs in its {}", names.join(" and "))
            }
        })
    });
    descriptions.collect()
}
