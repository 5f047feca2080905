//! Collects the annotations that the operator rejects. Unknown keys are included, so that a
//! misspelling is reported.

use crate::consent::{self, Refused};
use crate::message::Render;
use crate::observed::Observed;
use crate::reason::AnnotationProblem;
use crate::situation::Situation;
use crate::{by_hand, request};

/// Returns every ignored annotation with its message.
pub fn refused(observed: &Observed, situation: Situation) -> Vec<Refused> {
    annotation_problems(observed, situation)
        .map(|problem| Refused {
            asked: problem.request_kind(),
            why: problem.render(observed),
        })
        .collect()
}

pub(crate) fn annotation_problems(
    observed: &Observed,
    situation: Situation,
) -> impl Iterator<Item = AnnotationProblem> {
    let unknown = observed.unknown_annotations.iter().cloned();
    request::refused(observed)
        .into_iter()
        .chain(by_hand::refused(observed))
        .chain(consent::refused(observed, situation))
        .chain(unknown.map(AnnotationProblem::UnknownKey))
}
