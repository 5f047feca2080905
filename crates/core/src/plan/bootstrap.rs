//! Initializes the first primary of a new cluster. The initialization is recorded first (R4), and
//! only after every agent reports an empty volume.

use super::PlanBuilder;
use crate::action::AgentCommand;
use crate::observed::{Agent, Mysqld, Observed, Seen, Volume};
use crate::record::{Bootstrap, Epoch, Member, Ordinal, Record};

const INITIAL_PRIMARY: Ordinal = Ordinal(0);

pub(super) fn plan(observed: &Observed) -> PlanBuilder {
    let mut steps = super::pods::restart_unhealthy(observed);
    if !steps.actions.is_empty() {
        return steps;
    }
    match &observed.record.bootstrap {
        None => steps.set_record(begin(observed)),
        Some(bootstrap) => continue_bootstrap(observed, bootstrap, &mut steps),
    }
    steps
}

/// Records which volume to initialize once all are empty, unless `spec.adopt` expects data.
fn begin(observed: &Observed) -> Option<Record> {
    if observed.spec.adopts {
        return None;
    }
    let all_empty = (0..observed.spec.replicas).all(|ordinal| {
        observed
            .agent(Ordinal(ordinal))
            .is_some_and(|agent| matches!(agent.volume, Volume::Empty))
    });
    let pvc = match &observed.instances.get(&INITIAL_PRIMARY)?.pvc {
        Seen::Present(pvc) => pvc,
        Seen::Absent | Seen::Unknown(_) => return None,
    };
    all_empty.then(|| Record {
        acknowledge: observed.spec.acknowledge,
        enforce: observed.spec.acknowledge,
        standby: observed.spec.source.is_some(),
        bootstrap: Some(Bootstrap {
            instance: INITIAL_PRIMARY,
            volume: pvc.uid.clone(),
        }),
        ..observed.record.next()
    })
}

fn continue_bootstrap(observed: &Observed, bootstrap: &Bootstrap, steps: &mut PlanBuilder) {
    let Some(agent) = observed.agent(bootstrap.instance) else {
        return;
    };
    if agent.job.is_some() {
        return;
    }
    match &agent.volume {
        Volume::Empty | Volume::PartialInitialize => {
            steps.send(observed, bootstrap.instance, AgentCommand::Initialize);
        }
        Volume::Data(_) => steps.set_record(record_initial_primary(observed, bootstrap, agent)),
        Volume::Locked | Volume::PartialClone | Volume::Unreadable(_) => {}
    }
}

/// Records the initialized server as the primary of epoch 1, with k = 0.
fn record_initial_primary(
    observed: &Observed,
    bootstrap: &Bootstrap,
    agent: &Agent,
) -> Option<Record> {
    let uuid = agent
        .uuid()
        .filter(|_| matches!(agent.mysqld, Mysqld::Stopped { .. }))?;
    Some(Record {
        epoch: Epoch(1),
        primary: Some(Member {
            ordinal: bootstrap.instance,
            uuid,
            incarnation: agent.incarnation.clone(),
        }),
        k: 0,
        bootstrap: None,
        ..observed.record.next()
    })
}
