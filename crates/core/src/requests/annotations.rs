//! Collects the annotations that the operator rejects. Unknown keys are included, so that a
//! misspelling is reported.

use crate::message::Render;
use crate::observed::Observed;
use crate::reason::AnnotationProblem;
use crate::requests::approval::{self, RejectedAnnotation};
use crate::requests::{manual_fence, switchover_request};
use crate::situation::Situation;

/// Returns every ignored annotation with its message.
pub fn rejected_annotations(observed: &Observed, situation: Situation) -> Vec<RejectedAnnotation> {
    annotation_problems(observed, situation)
        .map(|problem| RejectedAnnotation {
            kind: problem.request_kind(),
            reason: problem.render(observed),
        })
        .collect()
}

pub(crate) fn annotation_problems(
    observed: &Observed,
    situation: Situation,
) -> impl Iterator<Item = AnnotationProblem> {
    let unknown = observed.unknown_annotations.iter().cloned();
    switchover_request::rejected_request(observed)
        .into_iter()
        .chain(manual_fence::rejected_fences(observed))
        .chain(approval::rejected_approvals(observed, situation))
        .chain(
            observed
                .adoption
                .ignored
                .map(AnnotationProblem::AdoptVolumes),
        )
        .chain(unknown.map(AnnotationProblem::UnknownKey))
}
