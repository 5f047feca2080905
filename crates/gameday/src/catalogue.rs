//! The catalogue: of each scenario how far it reaches, what it needs, how it is undone
//! and what is expected of it. docs/game-days.md ends with this page, so that nobody reads
//! of a scenario that there is not. Never injects anything.

use std::fmt::Write;

use api::{CrashPoint, PrimaryAfterwards, RestartOrder, Scenario, Target};
use jiff::SignedDuration;

use crate::drill::{Expected, Whom};
use crate::period::written;

/// In the order of the page.
pub const SCENARIOS: [Scenario; 16] = [
    Scenario::RestartEveryServer,
    Scenario::DeletePod,
    Scenario::EvictPod,
    Scenario::KillMysqld,
    Scenario::StopMysqld,
    Scenario::FreezeMysqld,
    Scenario::SlowMysqld,
    Scenario::FillVolume,
    Scenario::SilenceAgent,
    Scenario::CutReplication,
    Scenario::ChangeSettings,
    Scenario::FailApi,
    Scenario::SlowApi,
    Scenario::ConflictApi,
    Scenario::CrashOperator,
    Scenario::LoseLease,
];

/// The fewest instances: with one away, a write still needs another to acknowledge it.
pub const INSTANCES_MIN: usize = 3;

/// The default of `spec.failover.silenceSeconds`, for which the page tells what is expected.
pub(crate) const USUAL_SILENCE: SignedDuration = SignedDuration::from_secs(5);

/// How far a fault reaches in its cluster: 1 one replica, 2 the primary, 3 all of it. What
/// destroys data would be above, and has no scenario.
pub fn blast_class(whom: Whom) -> u8 {
    match whom {
        Whom::One(Target::Replica) => 1,
        Whom::One(Target::Primary) => 2,
        Whom::All(_) | Whom::Operator => 3,
    }
}

/// What is expected where the drill does not say it.
pub fn expected(scenario: Scenario, whom: Whom) -> Expected {
    use PrimaryAfterwards::{Changes, Either, Stays};
    let (primary, unavailable) = match (scenario, whom) {
        // What the operator does not hear, or cannot do, proves nothing about the primary.
        (_, Whom::One(Target::Replica))
        | (
            Scenario::SilenceAgent
            | Scenario::ChangeSettings
            | Scenario::FailApi
            | Scenario::SlowApi
            | Scenario::ConflictApi
            | Scenario::CrashOperator
            | Scenario::LoseLease,
            _,
        ) => (Stays, 5),
        (Scenario::RestartEveryServer, Whom::All(RestartOrder::AllAtOnce)) => (Either, 180),
        // It hands over while it can, or is killed while another can take its place.
        (Scenario::RestartEveryServer | Scenario::DeletePod | Scenario::EvictPod, _) => {
            (Changes, 10)
        }
        (Scenario::FreezeMysqld, _) => (Changes, 30),
        // It may be back before another could have taken its place.
        (Scenario::KillMysqld | Scenario::StopMysqld, _) => (Either, 30),
        (Scenario::FillVolume | Scenario::CutReplication, _) => (Either, 60),
        (Scenario::SlowMysqld, _) => (Stays, 10),
    };
    Expected {
        primary,
        writes_unavailable_at_most: SignedDuration::from_secs(unavailable),
        recovered_within: SignedDuration::from_mins(5),
    }
}

/// What it does.
fn does(scenario: Scenario) -> &'static str {
    match scenario {
        Scenario::RestartEveryServer => {
            "Deletes the Pod of every instance, each once. One after another, the next when the cluster is Healthy again; or all of them together."
        }
        Scenario::DeletePod => "Deletes the Pod of one instance, with its grace period.",
        Scenario::EvictPod => {
            "Evicts the Pod of one instance, as a drain of its node does. What its PodDisruptionBudget refuses is told in an event, and tried again for 30 seconds."
        }
        Scenario::KillMysqld => "Sends SIGKILL to one mysqld. Its Pod stays.",
        Scenario::StopMysqld => {
            "Sends SIGTERM to one mysqld, as somebody does who does not know its agent. It shuts down in order, and may answer OK to commits that no replica has."
        }
        Scenario::FreezeMysqld => {
            "Stops one mysqld with SIGSTOP: its connections stay open, and nothing is answered."
        }
        Scenario::SlowMysqld => {
            "A brown-out: stops one mysqld with SIGSTOP and wakes it with SIGCONT, again and again, so that it runs for a fifth of the time. A slow replica is a slow link as well."
        }
        Scenario::FillVolume => {
            "Takes the room that is left on the volume of one instance: all of it, or up to `fillPercent`."
        }
        Scenario::SilenceAgent => {
            "One agent answers neither the operator nor the other instances. Its mysqld goes on."
        }
        Scenario::CutReplication => {
            "Locks the accounts of the replicas on the primary and ends their connections: commits wait. The network is whole, so this is no partition."
        }
        Scenario::ChangeSettings => {
            "Changes settings of one mysqld as by hand: relay_log_purge, and super_read_only of a replica. Never one on which an acknowledgement rests. The drill fails if the operator does not put them back."
        }
        Scenario::FailApi => {
            "The API server refuses every call of the operator, but for watches that are open: nobody looks after any cluster."
        }
        Scenario::SlowApi => "The API server answers the operator three seconds late.",
        Scenario::ConflictApi => {
            "The API server refuses every write of the operator, as if somebody else had written before."
        }
        Scenario::CrashOperator => {
            "The operator's process ends at its next write: instead of it, or when it is done and before the operator hears so."
        }
        Scenario::LoseLease => {
            "The operator that leads cannot renew its lease, until another takes its place."
        }
    }
}

fn needs(scenario: Scenario) -> &'static str {
    match scenario {
        Scenario::RestartEveryServer | Scenario::DeletePod => {
            "The right to delete Pods in the namespace."
        }
        Scenario::EvictPod => "The right to evict Pods in the namespace.",
        Scenario::FillVolume => {
            "The agent, and a volume that shares its file system with nobody. One on the node's own disk is left alone, and one that is more than twice as large as `spec.storage.size`: others would suffer."
        }
        Scenario::KillMysqld
        | Scenario::StopMysqld
        | Scenario::FreezeMysqld
        | Scenario::SlowMysqld
        | Scenario::SilenceAgent
        | Scenario::CutReplication
        | Scenario::ChangeSettings => "The agent.",
        Scenario::FailApi
        | Scenario::SlowApi
        | Scenario::ConflictApi
        | Scenario::CrashOperator
        | Scenario::LoseLease => {
            "An [operator that game days may break](game-days-install.md#the-operator-itself)."
        }
    }
}

fn undone(scenario: Scenario) -> &'static str {
    match scenario {
        Scenario::RestartEveryServer => "The operator makes each Pod anew.",
        Scenario::DeletePod | Scenario::EvictPod => "The operator makes it anew.",
        Scenario::KillMysqld | Scenario::StopMysqld => "The operator has it started again.",
        Scenario::FreezeMysqld => {
            "SIGCONT by the agent's timer. A mysqld that was killed meanwhile is not woken."
        }
        Scenario::SlowMysqld => "SIGCONT by the agent's timer.",
        Scenario::FillVolume => {
            "The agent gives the room back by its timer, when it ends, and when it starts."
        }
        Scenario::SilenceAgent => "The agent answers again by its timer, and when it starts.",
        Scenario::CutReplication => {
            "The agent opens them by its timer. Every start of mysqld opens them as well."
        }
        Scenario::ChangeSettings => {
            "By the operator, or else by the agent's timer. Every start of mysqld has them as they have to be."
        }
        Scenario::FailApi | Scenario::SlowApi | Scenario::ConflictApi | Scenario::LoseLease => {
            "By the operator's timer, and by the end of its process."
        }
        Scenario::CrashOperator => {
            "Another operator takes its place, and Kubernetes starts this one again."
        }
    }
}

/// What a drill may say, and who is hit then.
fn variants(scenario: Scenario) -> Vec<(String, Whom)> {
    match scenario {
        Scenario::RestartEveryServer => [
            RestartOrder::ReplicasFirst,
            RestartOrder::PrimaryFirst,
            RestartOrder::AllAtOnce,
        ]
        .map(|order| (format!("`order: {order}`"), Whom::All(order)))
        .to_vec(),
        Scenario::CutReplication => {
            vec![("`target: Primary`".to_owned(), Whom::One(Target::Primary))]
        }
        Scenario::DeletePod
        | Scenario::EvictPod
        | Scenario::KillMysqld
        | Scenario::StopMysqld
        | Scenario::FreezeMysqld
        | Scenario::SlowMysqld
        | Scenario::FillVolume
        | Scenario::SilenceAgent
        | Scenario::ChangeSettings => [Target::Primary, Target::Replica]
            .map(|target| (format!("`target: {target}`"), Whom::One(target)))
            .to_vec(),
        Scenario::CrashOperator => [CrashPoint::BeforeWrite, CrashPoint::AfterWrite]
            .map(|at| (format!("`at: {at}`"), Whom::Operator))
            .to_vec(),
        Scenario::FailApi | Scenario::SlowApi | Scenario::ConflictApi | Scenario::LoseLease => {
            vec![("the operator".to_owned(), Whom::Operator)]
        }
    }
}

/// The end of docs/game-days.md, from its heading on.
pub fn page() -> String {
    let mut page = HEAD.to_owned();
    for scenario in SCENARIOS {
        let (does, needs, undone) = (does(scenario), needs(scenario), undone(scenario));
        let _ = write!(
            page,
            "\n### {scenario}\n\n{does}\n\n- Needs: {needs}\n- Undone: {undone}\n\n{HEADING}"
        );
        for (variant, whom) in variants(scenario) {
            let Expected {
                primary,
                writes_unavailable_at_most,
                recovered_within,
            } = expected(scenario, whom);
            let _ = writeln!(
                page,
                "| {variant} | {} | {primary} | {} | {} |",
                blast_class(whom),
                written(writes_unavailable_at_most),
                written(recovered_within)
            );
        }
    }
    page
}

const HEAD: &str = "## The catalogue

Each scenario has a blast class: 1 reaches one replica, 2 the primary, 3 several
instances, or the operator. The tables say what is expected where a drill has no hypothesis
of its own. That no acknowledged write is lost is expected of every one. What hits the
operator deletes the Pod of one replica as well, so that it has something to do.

A primary that only says nothing is suspected after `spec.failover.silenceSeconds`, for which
the tables have 5. Where it is more, writes may be away for as much longer with FreezeMysqld,
and twice that with CutReplication. One that is frozen for less than 5 seconds more than that
may stay the primary.
";

const HEADING: &str = "| | blast class | the primary | no writes for at most | Healthy within |\n|---|---|---|---|---|\n";
