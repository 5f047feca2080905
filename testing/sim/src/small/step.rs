//! State transitions of the model checker. Steps are atomic, so every interleaving is explored.

use katazuke_core::observed::{Access, Receiver};
use katazuke_core::record::Ordinal;
use katazuke_core::semisync::may_replicate;
use katazuke_core::{Action, Plan, Situation, judge, plan};

use super::check::Broken;
use super::state::{Late, NODES, State, Tables, link};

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
    Late(usize),
    /// An agent looks, and tells it later,
    Look(usize),
    /// which is now.
    Tell(usize),
    /// SIGKILL of a mysqld.
    Kill(usize),
    /// Power: memory and what was not fsynced are gone.
    Power(usize),
    /// A machine is back.
    Return(usize),
    /// A link is cut,
    Cut(u8),
    /// and whole again.
    Heal(u8),
    /// A switchover is asked for,
    Request,
    /// and not any more.
    Withdraw,
}

/// A step and the state or violation that it produces.
pub(super) struct Next {
    pub(super) step: Step,
    pub(super) state: Result<State, Broken>,
}

/// Returns the situation in a state and all of its successors.
pub(super) fn all(state: &State, tables: &mut Tables) -> (Situation, Vec<Next>) {
    let mut next = Vec::new();
    for node in 0..NODES {
        servers(state, node, tables, &mut next);
        faults(state, node, &mut next);
    }
    links(state, &mut next);
    for index in 0..state.late.len() {
        let mut then = state.clone();
        let late = then.late.remove(index);
        let action = tables.actions[usize::from(late.action)].clone();
        let state = then.deliver(&action, late, tables).map(|()| then);
        push(&mut next, Step::Late(index), state);
    }
    let situation = pass(state, tables, &mut next);
    (situation, next)
}

/// A background step of a server. Returns whether it applied.
type Change = fn(&mut State, usize) -> bool;

fn push(next: &mut Vec<Next>, step: Step, state: Result<State, Broken>) {
    next.push(Next { step, state });
}

fn servers(state: &State, node: usize, tables: &Tables, next: &mut Vec<Next>) {
    let Some(body) = state.running(node) else {
        return;
    };
    if state.left.writes > 0 && body.access == Access::Writes {
        push(next, Step::Write(node), Ok(state.clone().write(node)));
    }
    let changes: [(Step, Change); 3] = [
        (Step::Connect(node), State::connect),
        (Step::Receive(node), State::receive),
        (Step::Apply(node), State::apply),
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
        let arrives =
            state.running(at).is_some_and(|b| b.run == run) && state.linked(node, Some(at));
        let state = match arrives {
            true => then.acked(at, upto, tables).map(|()| then),
            false => Ok(then),
        };
        push(next, Step::Ack(node), state);
    }
    if state.nodes[node].said.is_some() {
        let mut then = state.clone();
        then.nodes[node].said = None;
        push(next, Step::Tell(node), Ok(then));
    } else if state.left.stale > 0 {
        let mut then = state.clone();
        then.left.stale -= 1;
        then.nodes[node].said = Some(Box::new(body.clone()));
        push(next, Step::Look(node), Ok(then));
    }
}

fn faults(state: &State, node: usize, next: &mut Vec<Next>) {
    if !state.nodes[node].up {
        let mut then = state.clone();
        then.nodes[node].up = true;
        push(next, Step::Return(node), Ok(then));
        return;
    }
    if state.left.faults == 0 {
        return;
    }
    if state.running(node).is_some() {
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
    push(next, Step::Power(node), Ok(then));
}

fn links(state: &State, next: &mut Vec<Next>) {
    let of_node = |a: usize| {
        (0..NODES)
            .filter(move |b| a < *b)
            .map(move |b| link(a, Some(b)))
    };
    let all = (0..NODES).flat_map(|a| of_node(a).chain([link(a, None)]));
    for bit in all {
        let mut then = state.clone();
        if state.cut & bit != 0 {
            then.cut &= !bit;
            push(next, Step::Heal(bit), Ok(then));
        } else if state.left.faults > 0 {
            then.left.faults -= 1;
            then.cut |= bit;
            push(next, Step::Cut(bit), Ok(then));
        }
    }
    if state.left.requests > 0 {
        let mut then = state.clone();
        then.left.requests -= 1;
        then.requested = true;
        push(next, Step::Request, Ok(then));
    } else if state.requested {
        let mut then = state.clone();
        then.requested = false;
        push(next, Step::Withdraw, Ok(then));
    }
}

/// Models one reconciliation by a current or stale leader.
fn pass(state: &State, tables: &mut Tables, next: &mut Vec<Next>) -> Situation {
    let observed = state.observe(tables);
    let judgement = judge(&observed);
    let Plan::Do(actions) = plan(&observed, &judgement) else {
        return judgement.situation;
    };
    let actions: Vec<(Action, Late)> = actions
        .into_iter()
        .filter(|action| matches!(action, Action::Record(_) | Action::Order { .. }))
        .map(|action| {
            let late = Late {
                action: tables.action(&action),
                version: observed.record.version,
                peers: peers(&observed, &action),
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
        let without = partly(state, &actions, (held, true), tables);
        push(next, Step::PassWithout(held), without);
        if held + 1 < actions.len() {
            let only = partly(state, &actions, (held, false), tables);
            push(next, Step::PassOnly(held), only);
        }
    }
    judgement.situation
}

/// Delays one action, and either delivers or drops those after it.
fn partly(
    state: &State,
    actions: &[(Action, Late)],
    (held, goes_on): (usize, bool),
    tables: &mut Tables,
) -> Result<State, Broken> {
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

fn peers(observed: &katazuke_core::Observed, action: &Action) -> u8 {
    let Action::Order { to, .. } = action else {
        return 0;
    };
    may_replicate(observed, *to)
        .into_iter()
        .fold(0, |peers, ordinal| peers | 1 << ordinal.0)
}

impl State {
    /// Applies an action. Commands to unreachable agents are lost.
    fn deliver(&mut self, action: &Action, basis: Late, tables: &mut Tables) -> Result<(), Broken> {
        match action {
            Action::Record(record) => {
                let now = tables.records[usize::from(self.record)].clone();
                // R1; and what is beyond the bound is not followed.
                if now.version != basis.version || record.version > self.left.versions {
                    return Ok(());
                }
                self.check_record(&now, record)?;
                self.record = tables.record(record);
                Ok(())
            }
            Action::Order {
                to,
                uuid,
                directive,
            } => match index(*to).filter(|at| self.linked(*at, None)) {
                Some(at) => self.obey(at, *uuid, directive, basis),
                None => Ok(()),
            },
            Action::Role { .. }
            | Action::LeadWriters { .. }
            | Action::CreateInstance { .. }
            | Action::DeletePod { .. }
            | Action::KeepVolume { .. }
            | Action::UseVolume { .. }
            | Action::DeleteVolume(_) => Ok(()),
        }
    }

    fn write(mut self, at: usize) -> State {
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
        let Some((source, server)) = self.running(at).and_then(|body| body.source) else {
            return false;
        };
        let Some(there) = self.running(source).cloned() else {
            return false;
        };
        let may = self.linked(at, Some(source)) && source == server;
        let Some(body) = self.nodes[at].data.as_mut().filter(|_| may) else {
            return false;
        };
        if body.receiver != Receiver::Connecting || there.peers & (1 << at) == 0 {
            return false;
        }
        body.receiver = Receiver::Yes;
        body.active = body.acks_on;
        body.position = there.place(body.received());
        true
    }

    fn receive(&mut self, at: usize) -> bool {
        let Some(body) = self.running(at).filter(|b| b.receiver == Receiver::Yes) else {
            return false;
        };
        let Some((source, _)) = body.source else {
            return false;
        };
        let there = self
            .running(source)
            .filter(|there| self.linked(at, Some(source)) && there.peers & (1 << at) != 0);
        let Some(there) = there.cloned() else {
            return self.lose_line(at);
        };
        let lacks = there.log & !body.received();
        let bit = lacks & lacks.wrapping_neg();
        let node = &mut self.nodes[at];
        let Some(body) = node.data.as_mut().filter(|_| bit != 0) else {
            return false;
        };
        body.relay |= bit;
        body.retrieved |= bit;
        body.position = there.place(body.received());
        if body.active {
            let upto = there.log & body.received();
            node.acking = Some((source, there.run, upto));
        }
        true
    }

    fn lose_line(&mut self, at: usize) -> bool {
        if let Some(body) = &mut self.nodes[at].data {
            body.receiver = Receiver::Connecting;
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

fn index(of: Ordinal) -> Option<usize> {
    (0..NODES).find(|node| super::state::ordinal(*node) == of)
}

/// Formats a step for a counterexample.
pub(super) fn words(step: Step, state: &State, tables: &Tables) -> String {
    let late = |index: usize| match state.late.get(index) {
        Some(late) => {
            let action = tables.actions[usize::from(late.action)].clone();
            let words = katazuke_core::notation::plan("shop", &Plan::Do(vec![action]));
            format!("v={} {}", late.version, words.trim_end())
        }
        None => String::new(),
    };
    let decided = || {
        let observed = state.observe(tables);
        let judgement = judge(&observed);
        let planned =
            katazuke_core::notation::plan(&observed.cluster, &plan(&observed, &judgement));
        format!(
            "{:?} v={}: {}",
            judgement.situation,
            observed.record.version,
            planned.trim_end().replace('\n', "; ")
        )
    };
    match step {
        Step::Late(index) => format!("delayed action: {}", late(index)),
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
        | Step::Look(_)
        | Step::Tell(_)
        | Step::Kill(_)
        | Step::Power(_)
        | Step::Return(_)
        | Step::Cut(_)
        | Step::Heal(_)
        | Step::Request
        | Step::Withdraw => format!("{step:?}"),
    }
}
