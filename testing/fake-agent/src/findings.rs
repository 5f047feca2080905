//! Converts the simulator's findings about rows to wire types.

use katazuke_core::observed::Findings;
use wire::comparison::{Difference, Outcome, Proof, State};

/// `None`, as from an older agent, until the model has compared the instances.
pub(crate) fn comparison(findings: &Findings) -> Option<Box<State>> {
    let equal = findings.equal.as_ref()?;
    let differences = findings.differences.iter().map(|it| Difference {
        replica: it.replica,
        primary: it.evidence.primary,
        version: it.version.0,
        found_at_seconds: it.evidence.found_at_seconds,
        object: it.evidence.object.clone(),
        kind: it.evidence.kind,
        agreeing: it.evidence.witnesses.clone(),
        cause: it.evidence.cause.clone(),
    });
    Some(Box::new(State {
        last: Some(Outcome {
            started_at_version: equal.version.0,
            equal: equal.servers.clone(),
            ..Outcome::default()
        }),
        differences: differences.collect(),
        proof: findings.proof.as_ref().map(|it| Proof {
            servers: it.servers.iter().copied().collect(),
            primaries: it.primaries.iter().copied().collect(),
        }),
        ..State::default()
    }))
}
