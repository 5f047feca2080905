//! Collects the annotations that the operator rejects. Unknown keys are included, so that a
//! misspelling is reported.

use crate::consent::{self, Asked, Refused};
use crate::observed::Observed;
use crate::situation::Situation;
use crate::{by_hand, request};

/// Every rejected annotation, with its reason.
pub fn refused(observed: &Observed, situation: Situation) -> Vec<Refused> {
    let unknown = observed
        .unknown_annotations
        .iter()
        .map(|word| unknown(word));
    request::refused(observed)
        .into_iter()
        .chain(by_hand::refused(observed))
        .chain(consent::refused(observed, situation))
        .chain(unknown)
        .collect()
}

fn unknown(word: &str) -> Refused {
    let known: Vec<&str> = Asked::known().map(Asked::word).collect();
    let known = known.join(", ");
    Refused {
        asked: Asked::Unknown,
        why: format!(
            "the annotation mysql.katazuke.dev/{word} is not carried out: there is no such one. Known are {known}"
        ),
    }
}
