//! The model's operator.

use gameday::drill::OPERATOR;
use gameday::observed::{Agent, Instance};
use jiff::{SignedDuration, Timestamp};
use wire::{Faults, Injection, OperatorFault};

/// The operator's fault state.
#[derive(Debug, Clone, Default)]
pub struct Operator {
    pub life: u32,
    pub asked: Option<Injection<OperatorFault>>,
    pub active: Option<(String, Timestamp)>,
    pub over: Vec<String>,
    /// The reason for rejecting faults, such as another cluster needing the operator.
    pub unwilling: Option<String>,
}

impl Operator {
    /// Polls for a fault request, once a second. A crashed operator is replaced immediately.
    pub fn pass(&mut self, now: Timestamp) {
        let is_asked = |id: &String| self.asked.as_ref().is_some_and(|asked| asked.id == *id);
        let ended = self
            .active
            .take_if(|(id, until)| *until <= now || !is_asked(id));
        self.over.extend(ended.map(|(id, _)| id));
        let life = format!("life-{}", self.life);
        let asked = self.asked.as_ref().filter(|asked| asked.server == life);
        let asked = asked.filter(|asked| !self.over.contains(&asked.id));
        match asked.map(|asked| (asked.id.clone(), asked.fault)) {
            Some((_, OperatorFault::CrashBeforeWrite | OperatorFault::CrashAfterWrite)) => {
                self.life += 1;
            }
            Some((id, fault)) if self.active.is_none() => {
                let lasts = SignedDuration::from_secs(i64::from(fault.seconds()));
                self.active = Some((id, now + lasts));
            }
            Some(_) | None => {}
        }
    }

    pub fn observe(&self) -> Instance {
        Instance {
            name: OPERATOR.to_owned(),
            pod: None,
            agent: Agent::Says(Faults {
                server: Some(format!("life-{}", self.life)),
                active: self.active.iter().map(|active| active.0.clone()).collect(),
                over: self.over.clone(),
                neglected: Vec::new(),
                unwilling: self.unwilling.clone(),
            }),
        }
    }
}
