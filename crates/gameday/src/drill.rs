//! Parses a run template into typed drills. It repeats the CRD's validation, because an older CRD
//! may have admitted invalid values.

use api::{
    CrashPoint, DrillTarget, ExpectedPrimary, GameDayRunStatus, RestartOrder, RunTemplate, Scenario,
};
use jiff::SignedDuration;
use wire::operator_fault::OPERATOR_FAULT_SECONDS_MAX;
use wire::{AgentFault, FAULT_SECONDS_MAX, OperatorFault};

use crate::catalogue::{self, DEFAULT_DETECTION_TIMEOUT};
use crate::duration::parse_duration;

#[derive(Debug, Clone, PartialEq)]
pub struct ParsedRunTemplate {
    /// How long the cluster must be steady before each drill.
    pub steady_for: SignedDuration,
    /// The write gap after which the run ends with a failure.
    pub abort_after: SignedDuration,
    /// The drills, in execution order.
    pub drills: Vec<Drill>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Drill {
    pub name: String,
    pub scenario: Scenario,
    pub scope: FaultScope,
    pub method: InjectionMethod,
    /// The hypothesis, with defaults applied.
    pub expected: DrillExpectations,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultScope {
    One(DrillTarget),
    /// Every instance, in this order.
    All(RestartOrder),
    /// The operator. One replica Pod is also deleted, because a fault in an idle operator would
    /// have no effect.
    Operator,
}

/// The time allowed from failure detection to promotion.
const PROMOTION_ALLOWANCE: SignedDuration = SignedDuration::from_secs(5);

/// The operator's name in fault records. It is unambiguous: instance names end in an ordinal.
pub const OPERATOR_TARGET: &str = "operator";

/// Whether the run's latest drill targets the operator.
pub fn targets_operator(status: &GameDayRunStatus) -> bool {
    let mut faults = status.drills.last().into_iter().flat_map(|it| &it.faults);
    faults.any(|fault| fault.instance == OPERATOR_TARGET)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InjectionMethod {
    DeletePod,
    EvictPod,
    /// The instance's agent injects the fault.
    Agent(AgentFault),
    /// The operator injects the fault into itself.
    Operator(OperatorFault),
}

impl InjectionMethod {
    /// Returns the method for one target. An operator drill deletes the Pod of its replica target.
    pub(crate) fn for_target(self, target: &str) -> Self {
        let is_replica_of_operator_drill =
            matches!(self, Self::Operator(_)) && target != OPERATOR_TARGET;
        if is_replica_of_operator_drill {
            Self::DeletePod
        } else {
            self
        }
    }

    /// The duration of the fault, or zero if it is instantaneous.
    pub fn duration(self) -> SignedDuration {
        match self {
            Self::DeletePod | Self::EvictPod => SignedDuration::ZERO,
            Self::Agent(fault) => SignedDuration::from_secs(i64::from(fault.seconds())),
            Self::Operator(fault) => SignedDuration::from_secs(i64::from(fault.seconds())),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DrillExpectations {
    pub primary: ExpectedPrimary,
    pub writes_unavailable_at_most: SignedDuration,
    /// The maximum time from the end of the fault until the cluster is Healthy.
    pub recovered_within: SignedDuration,
}

impl DrillExpectations {
    /// Adjusts the defaults to the cluster's failure detection timeout. An unresponsive primary is
    /// replaced only after that timeout, or twice that if it still answers the operator (fo-0).
    fn with_detection_timeout(
        self,
        method: InjectionMethod,
        detection_timeout: SignedDuration,
    ) -> Self {
        let (detection_time, default) = match method {
            InjectionMethod::Agent(AgentFault::Freeze { .. }) => {
                (detection_timeout, DEFAULT_DETECTION_TIMEOUT)
            }
            InjectionMethod::Agent(AgentFault::Cut { .. }) => {
                (detection_timeout * 2, DEFAULT_DETECTION_TIMEOUT * 2)
            }
            InjectionMethod::Agent(_)
            | InjectionMethod::DeletePod
            | InjectionMethod::EvictPod
            | InjectionMethod::Operator(_) => return self,
        };
        let extra_delay = detection_time - default;
        let may_resume_first = method.duration() <= detection_time + PROMOTION_ALLOWANCE;
        Self {
            primary: if self.primary == ExpectedPrimary::Changes && may_resume_first {
                ExpectedPrimary::Either
            } else {
                self.primary
            },
            writes_unavailable_at_most: self.writes_unavailable_at_most
                + extra_delay.max(SignedDuration::ZERO),
            ..self
        }
    }
}

impl ParsedRunTemplate {
    /// Parses the template for a cluster with the given failure detection timeout. The error is a
    /// status message.
    pub fn parse(
        template: &RunTemplate,
        detection_timeout: SignedDuration,
    ) -> Result<Self, String> {
        if template.drills.is_empty() {
            return Err("spec.run.drills is empty. Add at least one drill.".to_owned());
        }
        Ok(Self {
            steady_for: parse_duration(&template.steady_for)?,
            abort_after: parse_duration(&template.abort_after_writes_unavailable_for)?,
            drills: template
                .drills
                .iter()
                .map(|drill| parse_drill(drill, detection_timeout))
                .collect::<Result<_, _>>()?,
        })
    }

    pub(crate) fn latest_drill(&self, status: &GameDayRunStatus) -> Option<&Drill> {
        self.drills.get(status.drills.len().checked_sub(1)?)
    }
}

fn parse_drill(drill: &api::Drill, detection_timeout: SignedDuration) -> Result<Drill, String> {
    let api::Drill { name, scenario, .. } = drill;
    let hypothesis = &drill.hypothesis;
    let scope = match scenario {
        Scenario::RestartEveryServer => FaultScope::All(drill.order.unwrap_or_default()),
        Scenario::CutReplication if drill.target == Some(DrillTarget::Replica) => {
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
        | Scenario::ChangeSettings => FaultScope::One(drill.target.unwrap_or_default()),
        Scenario::FailApi
        | Scenario::SlowApi
        | Scenario::ConflictApi
        | Scenario::CrashOperator
        | Scenario::LoseLease => FaultScope::Operator,
    };
    let method = parse_injection_method(drill)?;
    let default = catalogue::default_expectations(*scenario, scope)
        .with_detection_timeout(method, detection_timeout);
    let duration_or =
        |text: &Option<String>, default| text.as_deref().map_or(Ok(default), parse_duration);
    Ok(Drill {
        name: name.clone(),
        scenario: *scenario,
        scope,
        method,
        expected: DrillExpectations {
            primary: hypothesis.primary.unwrap_or(default.primary),
            writes_unavailable_at_most: duration_or(
                &hypothesis.writes_unavailable_at_most,
                default.writes_unavailable_at_most,
            )?,
            recovered_within: duration_or(&hypothesis.recovered_within, default.recovered_within)?,
        },
    })
}

/// Requires `lasts` only for faults that have a duration.
fn parse_injection_method(drill: &api::Drill) -> Result<InjectionMethod, String> {
    let at_most = |limit| parse_fault_seconds(&drill.name, drill.lasts.as_deref(), limit);
    let seconds = || at_most(FAULT_SECONDS_MAX);
    let operator_seconds = || at_most(OPERATOR_FAULT_SECONDS_MAX);
    Ok(match drill.scenario {
        Scenario::RestartEveryServer | Scenario::DeletePod => InjectionMethod::DeletePod,
        Scenario::EvictPod => InjectionMethod::EvictPod,
        Scenario::KillMysqld => InjectionMethod::Agent(AgentFault::Kill),
        Scenario::StopMysqld => InjectionMethod::Agent(AgentFault::Stop),
        Scenario::FreezeMysqld => InjectionMethod::Agent(AgentFault::Freeze {
            seconds: seconds()?,
        }),
        Scenario::SlowMysqld => InjectionMethod::Agent(AgentFault::Slow {
            seconds: seconds()?,
        }),
        Scenario::FillVolume => InjectionMethod::Agent(AgentFault::Fill {
            seconds: seconds()?,
            percent: parse_fill_percent(drill)?,
            volume_bytes: 0,
        }),
        Scenario::SilenceAgent => InjectionMethod::Agent(AgentFault::Silence {
            seconds: seconds()?,
        }),
        Scenario::CutReplication => InjectionMethod::Agent(AgentFault::Cut {
            seconds: seconds()?,
        }),
        Scenario::ChangeSettings => InjectionMethod::Agent(AgentFault::Change {
            seconds: seconds()?,
        }),
        Scenario::FailApi => InjectionMethod::Operator(OperatorFault::FailApi {
            seconds: operator_seconds()?,
        }),
        Scenario::SlowApi => InjectionMethod::Operator(OperatorFault::SlowApi {
            seconds: operator_seconds()?,
        }),
        Scenario::ConflictApi => InjectionMethod::Operator(OperatorFault::ConflictApi {
            seconds: operator_seconds()?,
        }),
        Scenario::CrashOperator => InjectionMethod::Operator(match drill.at.unwrap_or_default() {
            CrashPoint::BeforeWrite => OperatorFault::CrashBeforeWrite,
            CrashPoint::AfterWrite => OperatorFault::CrashAfterWrite,
        }),
        Scenario::LoseLease => InjectionMethod::Operator(OperatorFault::LoseLease),
    })
}

fn parse_fill_percent(drill: &api::Drill) -> Result<u8, String> {
    let percent = drill.fill_percent.unwrap_or(100);
    let parsed = u8::try_from(percent)
        .ok()
        .filter(|percent| (1..=100).contains(percent));
    parsed.ok_or_else(|| {
        format!(
            "Drill {} has fillPercent {percent}. Use 1 to 100.",
            drill.name
        )
    })
}

fn parse_fault_seconds(name: &str, lasts: Option<&str>, limit: u32) -> Result<u32, String> {
    let lasts = lasts.ok_or_else(|| format!("Drill {name} needs a duration in `lasts`."))?;
    let seconds = u32::try_from(parse_duration(lasts)?.as_secs()).unwrap_or(u32::MAX);
    if seconds == 0 || seconds > limit {
        let limit = limit / 60;
        return Err(format!(
            "Drill {name} lasts {lasts}. Use a duration from 1s to {limit}m."
        ));
    }
    Ok(seconds)
}

#[cfg(test)]
mod tests {
    use api::ExpectedPrimary::{Changes, Either};

    use super::*;

    #[test]
    fn expectations_allow_for_detection_timeout() {
        for (scenario, lasts, detection_timeout, primary, unavailable) in [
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
            let detection_timeout = SignedDuration::from_secs(detection_timeout);
            let expected = ParsedRunTemplate::parse(&template, detection_timeout)
                .unwrap()
                .drills[0]
                .expected;
            let limit = expected.writes_unavailable_at_most.as_secs();
            assert_eq!(
                (expected.primary, limit),
                (primary, unavailable),
                "{scenario} for {lasts}, detection timeout {detection_timeout:?}"
            );
        }
    }
}
