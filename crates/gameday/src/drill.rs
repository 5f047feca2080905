//! Parses a run template into typed drills. It repeats the CRD's validation, because an older CRD
//! may have admitted invalid values.

use api::{
    CrashPoint, GameDayRunStatus, PrimaryAfterwards, RestartOrder, RunTemplate, Scenario, Target,
};
use jiff::SignedDuration;
use wire::operator_fault::OPERATOR_FAULT_SECONDS_MAX;
use wire::{FAULT_SECONDS_MAX, Fault, OperatorFault};

use crate::catalogue::{self, USUAL_SILENCE};
use crate::period::period;

/// A validated run template.
#[derive(Debug, Clone, PartialEq)]
pub struct Template {
    /// How long the cluster must be steady before each drill.
    pub steady_for: SignedDuration,
    /// The write downtime after which the run ends with a failure.
    pub abort_after: SignedDuration,
    /// The drills, in execution order.
    pub drills: Vec<Drill>,
}

/// A validated drill.
#[derive(Debug, Clone, PartialEq)]
pub struct Drill {
    /// The drill's name.
    pub name: String,
    /// The scenario from the catalogue.
    pub scenario: Scenario,
    /// The targets of the fault.
    pub whom: Whom,
    /// The injection method.
    pub how: How,
    /// The hypothesis, with defaults applied.
    pub expected: Expected,
}

/// The targets of a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Whom {
    /// One instance.
    One(Target),
    /// Every instance, in this order.
    All(RestartOrder),
    /// The operator. One replica Pod is also deleted, because a fault in an idle operator would
    /// have no effect.
    Operator,
}

/// The time allowed from failure detection to promotion.
const PROMOTED_WITHIN: SignedDuration = SignedDuration::from_secs(5);

/// The operator's name in fault records. It is unambiguous: instance names end in an ordinal.
pub const OPERATOR: &str = "operator";

/// Whether the run's latest drill targets the operator.
pub fn breaks_operator(status: &GameDayRunStatus) -> bool {
    let drill = status.drills.last();
    drill.is_some_and(|drill| drill.faults.iter().any(|fault| fault.instance == OPERATOR))
}

/// The way a fault is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum How {
    /// Delete the instance's Pod.
    DeletePod,
    /// Evict the instance's Pod.
    EvictPod,
    /// The instance's agent injects the fault.
    Agent(Fault),
    /// The operator injects the fault into itself.
    Operator(OperatorFault),
}

impl How {
    /// Returns the method for one target. An operator drill deletes the Pod of its replica target.
    pub(crate) fn of(self, whom: &str) -> Self {
        let has_to_mend = matches!(self, Self::Operator(_)) && whom != OPERATOR;
        if has_to_mend { Self::DeletePod } else { self }
    }

    /// The duration of the fault, or zero if it is instantaneous.
    pub fn lasts(self) -> SignedDuration {
        match self {
            Self::DeletePod | Self::EvictPod => SignedDuration::ZERO,
            Self::Agent(fault) => SignedDuration::from_secs(i64::from(fault.seconds())),
            Self::Operator(fault) => SignedDuration::from_secs(i64::from(fault.seconds())),
        }
    }
}

/// The criteria for a drill to pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expected {
    /// Whether the primary should change.
    pub primary: PrimaryAfterwards,
    /// The maximum write downtime.
    pub writes_unavailable_at_most: SignedDuration,
    /// The maximum time from the end of the fault until the cluster is Healthy.
    pub recovered_within: SignedDuration,
}

impl Expected {
    /// Adjusts the defaults to the cluster's failure detection timeout. An unresponsive primary is
    /// replaced only after that timeout, or twice that if it still answers the operator (fo-0).
    fn with_silence(self, how: How, silence: SignedDuration) -> Self {
        let (suspected, usual) = match how {
            How::Agent(Fault::Freeze { .. }) => (silence, USUAL_SILENCE),
            How::Agent(Fault::Cut { .. }) => (silence * 2, USUAL_SILENCE * 2),
            How::Agent(
                Fault::Kill
                | Fault::Stop
                | Fault::Slow { .. }
                | Fault::Fill { .. }
                | Fault::Silence { .. }
                | Fault::Change { .. },
            )
            | How::DeletePod
            | How::EvictPod
            | How::Operator(_) => return self,
        };
        let later = suspected - usual;
        let may_wake_before = how.lasts() <= suspected + PROMOTED_WITHIN;
        Self {
            primary: match self.primary {
                PrimaryAfterwards::Changes if may_wake_before => PrimaryAfterwards::Either,
                PrimaryAfterwards::Changes
                | PrimaryAfterwards::Stays
                | PrimaryAfterwards::Either => self.primary,
            },
            writes_unavailable_at_most: self.writes_unavailable_at_most
                + later.max(SignedDuration::ZERO),
            ..self
        }
    }
}

impl Template {
    /// Parses the template for a cluster with the given failure detection timeout. The error is a
    /// status message.
    pub fn read(template: &RunTemplate, silence: SignedDuration) -> Result<Self, String> {
        let RunTemplate {
            cluster: _,
            approval: _,
            steady_for,
            abort_after_writes_unavailable_for,
            drills,
        } = template;
        if drills.is_empty() {
            return Err("spec.run.drills is empty. Add at least one drill.".to_owned());
        }
        Ok(Self {
            steady_for: period(steady_for)?,
            abort_after: period(abort_after_writes_unavailable_for)?,
            drills: drills
                .iter()
                .map(|drill| read(drill, silence))
                .collect::<Result<_, _>>()?,
        })
    }

    /// The most recently started drill.
    pub(crate) fn last(&self, status: &GameDayRunStatus) -> Option<&Drill> {
        self.drills.get(status.drills.len().checked_sub(1)?)
    }
}

fn read(drill: &api::Drill, silence: SignedDuration) -> Result<Drill, String> {
    let api::Drill {
        name,
        scenario,
        target,
        order,
        at: _,
        lasts: _,
        fill_percent: _,
        hypothesis,
    } = drill;
    let whom = match scenario {
        Scenario::RestartEveryServer => Whom::All(order.unwrap_or_default()),
        Scenario::CutReplication if *target == Some(Target::Replica) => {
            return Err(format!(
                "Drill {name} is invalid: CutReplication must target the primary."
            ));
        }
        Scenario::DeletePod
        | Scenario::EvictPod
        | Scenario::KillMysqld
        | Scenario::StopMysqld
        | Scenario::FreezeMysqld
        | Scenario::SlowMysqld
        | Scenario::FillVolume
        | Scenario::SilenceAgent
        | Scenario::CutReplication
        | Scenario::ChangeSettings => Whom::One(target.unwrap_or_default()),
        Scenario::FailApi
        | Scenario::SlowApi
        | Scenario::ConflictApi
        | Scenario::CrashOperator
        | Scenario::LoseLease => Whom::Operator,
    };
    let how = how(drill)?;
    let usual = catalogue::expected(*scenario, whom).with_silence(how, silence);
    let length = |text: &Option<String>, usual| text.as_deref().map_or(Ok(usual), period);
    Ok(Drill {
        name: name.clone(),
        scenario: *scenario,
        whom,
        how,
        expected: Expected {
            primary: hypothesis.primary.unwrap_or(usual.primary),
            writes_unavailable_at_most: length(
                &hypothesis.writes_unavailable_at_most,
                usual.writes_unavailable_at_most,
            )?,
            recovered_within: length(&hypothesis.recovered_within, usual.recovered_within)?,
        },
    })
}

/// Requires `lasts` only for faults that have a duration.
fn how(drill: &api::Drill) -> Result<How, String> {
    let at_most = |most| seconds(&drill.name, drill.lasts.as_deref(), most);
    let seconds = || at_most(FAULT_SECONDS_MAX);
    let of_operator = || at_most(OPERATOR_FAULT_SECONDS_MAX);
    Ok(match drill.scenario {
        Scenario::RestartEveryServer | Scenario::DeletePod => How::DeletePod,
        Scenario::EvictPod => How::EvictPod,
        Scenario::KillMysqld => How::Agent(Fault::Kill),
        Scenario::StopMysqld => How::Agent(Fault::Stop),
        Scenario::FreezeMysqld => How::Agent(Fault::Freeze {
            seconds: seconds()?,
        }),
        Scenario::SlowMysqld => How::Agent(Fault::Slow {
            seconds: seconds()?,
        }),
        Scenario::FillVolume => How::Agent(Fault::Fill {
            seconds: seconds()?,
            percent: percent(drill)?,
            volume_bytes: 0,
        }),
        Scenario::SilenceAgent => How::Agent(Fault::Silence {
            seconds: seconds()?,
        }),
        Scenario::CutReplication => How::Agent(Fault::Cut {
            seconds: seconds()?,
        }),
        Scenario::ChangeSettings => How::Agent(Fault::Change {
            seconds: seconds()?,
        }),
        Scenario::FailApi => How::Operator(OperatorFault::FailApi {
            seconds: of_operator()?,
        }),
        Scenario::SlowApi => How::Operator(OperatorFault::SlowApi {
            seconds: of_operator()?,
        }),
        Scenario::ConflictApi => How::Operator(OperatorFault::ConflictApi {
            seconds: of_operator()?,
        }),
        Scenario::CrashOperator => How::Operator(match drill.at.unwrap_or_default() {
            CrashPoint::BeforeWrite => OperatorFault::CrashBeforeWrite,
            CrashPoint::AfterWrite => OperatorFault::CrashAfterWrite,
        }),
        Scenario::LoseLease => How::Operator(OperatorFault::LoseLease),
    })
}

fn percent(drill: &api::Drill) -> Result<u8, String> {
    let percent = drill.fill_percent.unwrap_or(100);
    let read = u8::try_from(percent).ok();
    let read = read.filter(|percent| (1..=100).contains(percent));
    read.ok_or_else(|| {
        format!(
            "Drill {} has fillPercent {percent}. Use 1 to 100.",
            drill.name
        )
    })
}

fn seconds(name: &str, lasts: Option<&str>, most: u32) -> Result<u32, String> {
    let lasts = lasts.ok_or_else(|| format!("Drill {name} needs a duration in `lasts`."))?;
    let seconds = u32::try_from(period(lasts)?.as_secs()).unwrap_or(u32::MAX);
    if seconds == 0 || seconds > most {
        let most = most / 60;
        return Err(format!(
            "Drill {name} lasts {lasts}. Use a duration from 1s to {most}m."
        ));
    }
    Ok(seconds)
}

#[cfg(test)]
mod tests {
    use api::PrimaryAfterwards::{Changes, Either};

    use super::*;

    #[test]
    fn a_primary_that_only_says_nothing_is_given_the_time_until_it_is_suspected() {
        for (scenario, lasts, silence, primary, unavailable) in [
            ("FreezeMysqld", "2m", 5, Changes, 30),
            ("FreezeMysqld", "8s", 5, Either, 30),
            ("FreezeMysqld", "2m", 1, Changes, 30),
            ("FreezeMysqld", "5m", 60, Changes, 85),
            ("FreezeMysqld", "1m", 60, Either, 85),
            ("CutReplication", "5m", 60, Either, 170),
            ("FillVolume", "5m", 60, Either, 60),
        ] {
            let drills = serde_json::json!([
                {"name": "one", "scenario": scenario, "lasts": lasts, "target": "Primary"}
            ]);
            let template = serde_json::json!({"cluster": "shop", "drills": drills});
            let template: RunTemplate = serde_json::from_value(template).unwrap();
            let silence = SignedDuration::from_secs(silence);
            let expected = Template::read(&template, silence).unwrap().drills[0].expected;
            let most = expected.writes_unavailable_at_most.as_secs();
            assert_eq!(
                (expected.primary, most),
                (primary, unavailable),
                "{scenario} for {lasts}, detection timeout {silence:?}"
            );
        }
    }
}
