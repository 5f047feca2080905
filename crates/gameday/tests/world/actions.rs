//! Executes planned actions against the model.

use gameday::Action;
use gameday::drill::OPERATOR;
use jiff::SignedDuration;
use wire::{Fault, Injection};

use super::World;

impl World {
    /// Executes an action and returns its description.
    pub fn act(&mut self, action: Action) -> String {
        match action {
            Action::Record(status) => {
                let why = status.why.as_ref().map(|why| format!(": {why}"));
                self.stored = serde_json::to_string(&status).unwrap();
                format!("record {:?}{}", status.phase, why.unwrap_or_default())
            }
            Action::Hold => {
                self.is_held = true;
                "add finalizer".to_owned()
            }
            Action::LetGo => {
                self.is_held = false;
                "finalize".to_owned()
            }
            Action::StartWriter => {
                self.writer.get_or_insert_default();
                "write".to_owned()
            }
            Action::Compare => {
                self.compared = true;
                "verify".to_owned()
            }
            Action::DeletePod { instance, uid } | Action::EvictPod { instance, uid } => {
                self.told_of(&instance, &uid);
                let ordinal = self.ordinal(&instance);
                let back_at = self.now + self.away;
                let server = &mut self.servers[ordinal];
                if format!("pod-{ordinal}-{}", server.pod) == uid && !self.never_bites {
                    server.pod += 1;
                    server.life += 1;
                    server.back_at = back_at;
                    server.active.clear();
                    self.broken.push(format!("delete {instance}"));
                }
                format!("delete {instance}")
            }
            Action::Inject {
                instance,
                injection,
            } => self.inject(&instance, injection),
            Action::Undo { instance } => {
                let ordinal = self.ordinal(&instance);
                let server = &mut self.servers[ordinal];
                if !self.never_undoes {
                    let undone = server.active.drain(..).map(|fault| fault.0);
                    server.over.extend(undone);
                }
                format!("undo {instance}")
            }
            Action::AskOperator(injection) => {
                self.told_of(OPERATOR, &injection.server);
                let told = format!("{:?} {OPERATOR}", injection.fault);
                let operator = self.operator.as_mut().unwrap();
                if operator.asked.as_ref() != Some(&injection) {
                    operator.asked = Some(injection);
                    self.broken.push(told.clone());
                }
                told
            }
            Action::ReleaseOperator => {
                self.operator.as_mut().unwrap().asked = None;
                format!("release {OPERATOR}")
            }
            other
            @ (Action::CreateRun { .. } | Action::DeleteRun { .. } | Action::RecordDay(_)) => {
                panic!("not a run action: {other:?}")
            }
        }
    }

    fn inject(&mut self, instance: &str, injection: Injection) -> String {
        self.told_of(instance, &injection.server);
        let ordinal = self.ordinal(instance);
        let Injection {
            id, server, fault, ..
        } = injection;
        let (back_at, now) = (self.now + self.away, self.now);
        let told = format!("{fault:?} {instance}");
        let hit = &mut self.servers[ordinal];
        let was = hit.over.contains(&id) || hit.active.iter().any(|active| active.0 == id);
        if format!("life-{}", hit.life) != server || was || self.never_bites {
            return told;
        }
        match fault {
            // A process that cannot be reaped.
            Fault::Kill | Fault::Stop if self.never_undoes => hit.active.push((id, fault, now)),
            Fault::Kill | Fault::Stop => {
                hit.life += 1;
                hit.back_at = back_at;
                hit.over.push(id);
            }
            Fault::Freeze { .. }
            | Fault::Slow { .. }
            | Fault::Fill { .. }
            | Fault::Silence { .. }
            | Fault::Cut { .. }
            | Fault::Change { .. } => {
                let until = now + SignedDuration::from_secs(i64::from(fault.seconds()));
                hit.active.push((id, fault, until));
            }
        }
        self.broken.push(told.clone());
        told
    }

    fn ordinal(&self, instance: &str) -> usize {
        let found = self
            .servers
            .iter()
            .position(|server| server.name == instance);
        found.unwrap()
    }

    /// Asserts that the fault is in the status and that the run has its finalizer.
    fn told_of(&self, instance: &str, hits: &str) {
        let status = self.status();
        let mut faults = status.drills.iter().flat_map(|drill| &drill.faults);
        let is_told = faults.any(|fault| fault.instance == instance && fault.hits == hits);
        assert!(
            is_told && self.is_held,
            "unrecorded fault: {instance} {hits} {status:?}"
        );
    }
}
