//! State transitions of the model checker. Steps are atomic, so every interleaving is explored.

use katazuke_core::observed::{ClientAccess, ReceiverState};
use katazuke_core::record::Ordinal;
use katazuke_core::replication::semisync::allowed_replicas;
use katazuke_core::{Action, Plan, Situation, judge, plan};

use super::invariants::Violation;
use super::state::{DelayedAction, InternTables, ModelState, NODE_COUNT, link_bit};

/// An atomic state transition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Step {
    /// A client writes at an open server.
    Write(usize),
    /// A receiver that tries is attached.
    Connect(usize),
    /// A receiver takes the next transaction, or sees that its line is dead.
    Receive(usize),
    /// An acknowledgement arrives.
    Ack(usize),
    /// An applier does what there is.
    Apply(usize),
    /// An operator looks, decides, and all of it is done at once,
    PassAll,
    /// all but one action, which is held back,
    PassWithout(usize),
    /// or only the first so many, and the operator is gone.
    PassOnly(usize),
    /// What was held back arrives.
    DeliverDelayed(usize),
    /// An agent looks, and tells it later,
    CaptureState(usize),
    /// which is now.
    RefreshState(usize),
    /// SIGKILL of a mysqld.
    Kill(usize),
    /// Power: memory and what was not fsynced are gone.
    PowerOff(usize),
    /// A machine is back.
    PowerOn(usize),
    CutLink(u8),
    /// and whole again.
    RestoreLink(u8),
    /// A switchover is asked for,
    RequestSwitchover,
    /// and not any more.
    CancelSwitchover,
}

/// A step and the state or violation that it produces.
pub(super) struct Successor {
    pub(super) step: Step,
    pub(super) state: Result<ModelState, Violation>,
}

/// Returns the situation in a state and all of its successors.
pub(super) fn successors(
    state: &ModelState,
    tables: &mut InternTables,
) -> (Situation, Vec<Successor>) {
    let mut next = Vec::new();
    for node in 0..NODE_COUNT {
        add_server_steps(state, node, tables, &mut next);
        add_fault_steps(state, node, &mut next);
    }
    add_link_and_request_steps(state, &mut next);
    for index in 0..state.late.len() {
        let mut then = state.clone();
        let late = then.late.remove(index);
        let action = tables.actions[usize::from(late.action)].clone();
        let state = then.deliver(&action, late, tables).map(|()| then);
        push(&mut next, Step::DeliverDelayed(index), state);
    }
    let situation = add_reconcile_steps(state, tables, &mut next);
    (situation, next)
}

/// A background step of a server. Returns whether it applied.
type ServerTransition = fn(&mut ModelState, usize) -> bool;

fn push(next: &mut Vec<Successor>, step: Step, state: Result<ModelState, Violation>) {
    next.push(Successor { step, state });
}

fn add_server_steps(
    state: &ModelState,
    node: usize,
    tables: &InternTables,
    next: &mut Vec<Successor>,
) {
    let Some(body) = state.running_server(node) else {
        return;
    };
    if state.left.writes > 0 && body.access == ClientAccess::Writes {
        push(next, Step::Write(node), Ok(state.clone().write(node)));
    }
    let changes: [(Step, ServerTransition); 3] = [
        (Step::Connect(node), ModelState::connect),
        (Step::Receive(node), ModelState::receive),
        (Step::Apply(node), ModelState::apply),
    ];
    for (step, change) in changes {
        let mut then = state.clone();
        if change(&mut then, node) {
            push(next, step, Ok(then));
        }
    }
    if let Some((at, run, upto)) = state.nodes[node].acking {
        let mut then = state.clone();
        then.nodes[node].acking = None;
        let arrives = state.running_server(at).is_some_and(|b| b.run == run)
            && state.is_reachable(node, Some(at));
        let state = if arrives {
            then.receive_ack(at, upto, tables).map(|()| then)
        } else {
            Ok(then)
        };
        push(next, Step::Ack(node), state);
    }
    if state.nodes[node].said.is_some() {
        let mut then = state.clone();
        then.nodes[node].said = None;
        push(next, Step::RefreshState(node), Ok(then));
    } else if state.left.stale > 0 {
        let mut then = state.clone();
        then.left.stale -= 1;
        then.nodes[node].said = Some(Box::new(body.clone()));
        push(next, Step::CaptureState(node), Ok(then));
    }
}

fn add_fault_steps(state: &ModelState, node: usize, next: &mut Vec<Successor>) {
    if !state.nodes[node].up {
        let mut then = state.clone();
        then.nodes[node].up = true;
        push(next, Step::PowerOn(node), Ok(then));
        return;
    }
    if state.left.faults == 0 {
        return;
    }
    if state.running_server(node).is_some() {
        let mut then = state.clone();
        then.left.faults -= 1;
        then.kill(node);
        push(next, Step::Kill(node), Ok(then));
    }
    let mut then = state.clone();
    then.left.faults -= 1;
    then.kill(node);
    then.nodes[node].up = false;
    then.nodes[node].life += 1;
    if let Some(body) = &mut then.nodes[node].data {
        body.relay = 0;
    }
    push(next, Step::PowerOff(node), Ok(then));
}

fn add_link_and_request_steps(state: &ModelState, next: &mut Vec<Successor>) {
    let of_node = |a: usize| {
        (0..NODE_COUNT)
            .filter(move |b| a < *b)
            .map(move |b| link_bit(a, Some(b)))
    };
    let all = (0..NODE_COUNT).flat_map(|a| of_node(a).chain([link_bit(a, None)]));
    for bit in all {
        let mut then = state.clone();
        if state.cut & bit != 0 {
            then.cut &= !bit;
            push(next, Step::RestoreLink(bit), Ok(then));
        } else if state.left.faults > 0 {
            then.left.faults -= 1;
            then.cut |= bit;
            push(next, Step::CutLink(bit), Ok(then));
        }
    }
    if state.left.requests > 0 {
        let mut then = state.clone();
        then.left.requests -= 1;
        then.requested = true;
        push(next, Step::RequestSwitchover, Ok(then));
    } else if state.requested {
        let mut then = state.clone();
        then.requested = false;
        push(next, Step::CancelSwitchover, Ok(then));
    }
}

/// Models one reconciliation by a current or stale leader.
fn add_reconcile_steps(
    state: &ModelState,
    tables: &mut InternTables,
    next: &mut Vec<Successor>,
) -> Situation {
    let observed = state.observe(tables);
    let judgement = judge(&observed);
    let Plan::Do(actions) = plan(&observed, &judgement) else {
        return judgement.situation;
    };
    let actions: Vec<(Action, DelayedAction)> = actions
        .into_iter()
        .filter(|action| matches!(action, Action::WriteRecord(_) | Action::SendCommand { .. }))
        .map(|action| {
            let late = DelayedAction {
                action: tables.intern_action(&action),
                version: observed.record.version,
                peers: allowed_peers(&observed, &action),
            };
            (action, late)
        })
        .collect();
    let mut all = state.clone();
    let done = actions
        .iter()
        .try_for_each(|(action, late)| all.deliver(action, *late, tables));
    push(next, Step::PassAll, done.map(|()| all));
    for held in 0..actions.len() {
        if state.left.late == 0 {
            break;
        }
        let without = deliver_partially(state, &actions, (held, true), tables);
        push(next, Step::PassWithout(held), without);
        if held + 1 < actions.len() {
            let only = deliver_partially(state, &actions, (held, false), tables);
            push(next, Step::PassOnly(held), only);
        }
    }
    judgement.situation
}

/// Delays one action, and either delivers or drops those after it.
fn deliver_partially(
    state: &ModelState,
    actions: &[(Action, DelayedAction)],
    (held, goes_on): (usize, bool),
    tables: &mut InternTables,
) -> Result<ModelState, Violation> {
    let mut then = state.clone();
    then.left.late -= 1;
    for (index, (action, late)) in actions.iter().enumerate() {
        if index == held {
            then.late.push(*late);
        } else if index < held || goes_on {
            then.deliver(action, *late, tables)?;
        }
    }
    then.late.sort_unstable();
    then.late.dedup();
    Ok(then)
}

fn allowed_peers(observed: &katazuke_core::Observed, action: &Action) -> u8 {
    let Action::SendCommand { to, .. } = action else {
        return 0;
    };
    allowed_replicas(observed, *to)
        .into_iter()
        .fold(0, |peers, ordinal| peers | 1 << ordinal.0)
}

impl ModelState {
    /// Applies an action. Commands to unreachable agents are lost.
    fn deliver(
        &mut self,
        action: &Action,
        basis: DelayedAction,
        tables: &mut InternTables,
    ) -> Result<(), Violation> {
        match action {
            Action::WriteRecord(record) => {
                let now = tables.records[usize::from(self.record)].clone();
                // R1; and what is beyond the bound is not followed.
                if now.version != basis.version || record.version.0 > self.left.versions {
                    return Ok(());
                }
                self.check_record(&now, record)?;
                self.record = tables.intern_record(record);
                Ok(())
            }
            Action::SendCommand { to, uuid, command } => {
                match node_index(*to).filter(|at| self.is_reachable(*at, None)) {
                    Some(at) => self.handle_command(at, *uuid, command, basis),
                    None => Ok(()),
                }
            }
            Action::SetRoleLabel { .. }
            | Action::SetFallbackEndpoint { .. }
            | Action::CreateInstance { .. }
            | Action::DeletePod { .. }
            | Action::RetainPvc { .. }
            | Action::ReusePvc { .. }
            | Action::DeletePvc(_) => Ok(()),
        }
    }

    fn write(mut self, at: usize) -> ModelState {
        let bit = 1 << self.writers.len();
        self.writers.push(at);
        self.left.writes -= 1;
        if let Some(body) = &mut self.nodes[at].data {
            body.log |= bit;
            body.waiting |= bit;
        }
        self.release(at);
        self
    }

    pub(super) fn connect(&mut self, at: usize) -> bool {
        let Some((source, server)) = self.running_server(at).and_then(|body| body.source) else {
            return false;
        };
        let Some(there) = self.running_server(source).cloned() else {
            return false;
        };
        let may = self.is_reachable(at, Some(source)) && source == server;
        let Some(body) = self.nodes[at].data.as_mut().filter(|_| may) else {
            return false;
        };
        if body.receiver != ReceiverState::Connecting || there.peers & (1 << at) == 0 {
            return false;
        }
        body.receiver = ReceiverState::Yes;
        body.active = body.acks_on;
        body.position = there.position_after(body.received());
        true
    }

    fn receive(&mut self, at: usize) -> bool {
        let Some(body) = self
            .running_server(at)
            .filter(|b| b.receiver == ReceiverState::Yes)
        else {
            return false;
        };
        let Some((source, _)) = body.source else {
            return false;
        };
        let there = self
            .running_server(source)
            .filter(|there| self.is_reachable(at, Some(source)) && there.peers & (1 << at) != 0);
        let Some(there) = there.cloned() else {
            return self.disconnect_from_source(at);
        };
        let lacks = there.log & !body.received();
        let bit = lacks & lacks.wrapping_neg();
        let node = &mut self.nodes[at];
        let Some(body) = node.data.as_mut().filter(|_| bit != 0) else {
            return false;
        };
        body.relay |= bit;
        body.retrieved |= bit;
        body.position = there.position_after(body.received());
        if body.active {
            let upto = there.log & body.received();
            node.acking = Some((source, there.run, upto));
        }
        true
    }

    fn disconnect_from_source(&mut self, at: usize) -> bool {
        if let Some(body) = &mut self.nodes[at].data {
            body.receiver = ReceiverState::Connecting;
            body.active = false;
        }
        true
    }

    fn apply(&mut self, at: usize) -> bool {
        let Some(body) = self.nodes[at].data.as_mut() else {
            return false;
        };
        let may = body.applier && body.relay != 0;
        if may {
            body.log |= body.relay;
            body.relay = 0;
        }
        may
    }
}

fn node_index(of: Ordinal) -> Option<usize> {
    (0..NODE_COUNT).find(|node| super::state::ordinal(*node) == of)
}

/// Formats a step for a counterexample.
pub(super) fn describe_step(step: Step, state: &ModelState, tables: &InternTables) -> String {
    let late = |index: usize| match state.late.get(index) {
        Some(late) => {
            let action = tables.actions[usize::from(late.action)].clone();
            let words = katazuke_core::notation::format_plan("shop", &Plan::Do(vec![action]));
            format!("v={} {}", late.version, words.trim_end())
        }
        None => String::new(),
    };
    let decided = || {
        let observed = state.observe(tables);
        let judgement = judge(&observed);
        let planned =
            katazuke_core::notation::format_plan(&observed.cluster, &plan(&observed, &judgement));
        format!(
            "{:?} v={}: {}",
            judgement.situation,
            observed.record.version,
            planned.trim_end().replace('\n', "; ")
        )
    };
    match step {
        Step::DeliverDelayed(index) => format!("delayed action: {}", late(index)),
        Step::PassAll => decided(),
        Step::PassWithout(held) => format!("{} (action {held} delayed)", decided()),
        Step::PassOnly(held) => {
            format!("{} (action {held} delayed, later ones dropped)", decided())
        }
        Step::Write(_)
        | Step::Connect(_)
        | Step::Receive(_)
        | Step::Ack(_)
        | Step::Apply(_)
        | Step::CaptureState(_)
        | Step::RefreshState(_)
        | Step::Kill(_)
        | Step::PowerOff(_)
        | Step::PowerOn(_)
        | Step::CutLink(_)
        | Step::RestoreLink(_)
        | Step::RequestSwitchover
        | Step::CancelSwitchover => format!("{step:?}"),
    }
}
