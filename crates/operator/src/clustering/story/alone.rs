//! Events for autonomous agent actions, emitted once an operator reconnects (docs/clustering.md,
//! section 12).

use katazuke_core::record::Ordinal;

use super::{Former, Told, instance};
use crate::events::Reason;

/// Reports that an agent resumed the primary without an operator.
pub(super) fn resumed(of: Ordinal, name: &str, now: &Former, was: &Former) -> Option<Told> {
    let words = now
        .resumed_alone
        .as_ref()
        .filter(|_| now.resumed_alone != was.resumed_alone)?;
    Some(instance(
        of,
        Reason::PrimaryResumedAlone,
        format!(
            "The agent restarted primary {name} and enabled writes {words}. No operator had \
             been connected for 10 s, and enough semi-sync replicas were replicating from it."
        ),
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use katazuke_core::Observed;

    use super::*;
    use crate::clustering::story::instances;

    #[test]
    fn a_primary_that_served_again_without_an_operator_is_told_once() {
        let picture = "record: v=4 e=1 primary=0/a k=1 ackers=1/b\n\
                       shop-0: running=a executed=a:1-5 k=1 end=1:100 writes role=primary\n\
                       shop-1: running=b executed=a:1-5 reads from=a acks pos=1:100 role=replica\n";
        let mut observed = katazuke_core::notation::observed(picture).unwrap();
        let told = |observed: &Observed, former: &mut BTreeMap<Ordinal, Former>| {
            let reports = katazuke_core::conditions::instances(observed);
            instances(observed, &reports, former)
        };
        let mut former = BTreeMap::new();
        assert_eq!(told(&observed, &mut former), []);
        let agent = observed
            .instances
            .get_mut(&Ordinal(0))
            .map(|instance| &mut instance.agent);
        let Some(katazuke_core::Seen::Present(agent)) = agent else {
            panic!("{observed:?}")
        };
        agent.resumed_alone = Some("at noon (epoch 1, HA record version 4)".into());
        let events = told(&observed, &mut former);
        assert_eq!(
            events,
            [instance(
                Ordinal(0),
                Reason::PrimaryResumedAlone,
                "The agent restarted primary shop-0 and enabled writes at noon (epoch 1, HA \
                 record version 4). No operator had been connected for 10 s, and enough \
                 semi-sync replicas were replicating from it."
            )]
        );
        assert_eq!(told(&observed, &mut former), []);
    }
}
