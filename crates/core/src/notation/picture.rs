//! Formats [`Observed`] as text, omitting default values. UIDs, some messages and observation
//! errors have no keyword, so they are omitted or printed as `#` comments.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use super::print::{record_words, role_word, set};
use super::told::{disk, memory, server};
use crate::last_use::asked;
use crate::observed::{
    Agent, ByHand, Claim, Instance, Keeping, KeptBecause, Mode, Mysqld, Observed, OnScaleDown, Pod,
    Reads, Rebuild, Seen, Spec, Volume, Waits, WhenShort,
};
use crate::record::{Acknowledge, Ordinal};
use crate::room::Room;

/// Formats a cluster snapshot, with one line per object.
pub fn picture(observed: &Observed) -> String {
    let mut lines = vec![
        format!("spec: {}", spec(&asked(observed))),
        format!("record: {}", record_words(&observed.record)),
    ];
    if let Some(request) = &observed.request {
        let mut line = Line::default();
        line.value("id", &request.id);
        line.value_if("to", request.to);
        lines.push(format!("request: {line}"));
    }
    if let Some(text) = &observed.strange_request {
        lines.push(format!("switchover: {text}"));
    }
    if observed.is_rolling_out {
        lines.push("status: rolling-out".to_owned());
    }
    if observed.waits != Waits::default() {
        lines.push(format!("waits: {}", waits(&observed.waits)));
    }
    for consent in &observed.consents {
        lines.push(format!("consent: {} {}", consent.kind.word(), consent.text));
    }
    if observed.by_hand != ByHand::default() {
        lines.push(format!("fenced: {}", fenced(observed)));
    }
    if let Some(led_to) = &observed.writers_led_to {
        let theirs = led_to.theirs.iter().map(ToString::to_string);
        let ours = led_to.ours.map(|ours| format!("+{ours}"));
        let all: Vec<String> = theirs.chain(ours).collect();
        lines.push(format!("writers: {}", all.join(",")));
    }
    for word in &observed.unknown_annotations {
        lines.push(format!("unknown: {word}"));
    }
    for (ordinal, instance) in &observed.instances {
        let line = line(observed, *ordinal, instance);
        lines.push(format!("{}: {line}", observed.name(*ordinal)));
    }
    lines.extend(left(observed));
    lines.join("\n") + "\n"
}

/// Builds one output line.
#[derive(Debug, Default)]
pub(super) struct Line {
    words: Vec<String>,
    remarks: Vec<String>,
}

impl Line {
    pub(super) fn word(&mut self, word: &str) {
        self.words.push(word.to_owned());
    }

    pub(super) fn word_if(&mut self, holds: bool, word: &str) {
        if holds {
            self.word(word);
        }
    }

    pub(super) fn value(&mut self, key: &str, value: impl Display) {
        self.words.push(format!("{key}={value}"));
    }

    pub(super) fn value_if(&mut self, key: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.value(key, value);
        }
    }

    /// Adds the value unless it equals the default.
    pub(super) fn unless<T: Display + PartialEq>(&mut self, key: &str, value: T, rest: &T) {
        if value != *rest {
            self.value(key, value);
        }
    }

    /// Adds free text in quotes, replacing characters that would break parsing.
    pub(super) fn quoted(&mut self, key: &str, text: Option<&str>) {
        if let Some(text) = text {
            let text = text
                .replace('"', "'")
                .replace('#', "no. ")
                .replace('\n', " ");
            self.words.push(format!("{key}=\"{text}\""));
        }
    }

    pub(super) fn gtids(&mut self, key: &str, gtids: &gtid::GtidSet) {
        if !gtids.is_empty() {
            self.value(key, set(gtids));
        }
    }

    fn milliseconds(&mut self, key: &str, value: Option<u64>, rest: Option<u64>) {
        if let Some(value) = value.filter(|_| value != rest) {
            self.value(key, duration(value));
        }
    }

    fn milliseconds_of(&mut self, key: &str, values: &BTreeMap<Ordinal, u64>) {
        for (of, value) in values {
            self.value(key, format!("{of}/{}", duration(*value)));
        }
    }

    fn remark(&mut self, text: String) {
        self.remarks.push(text);
    }
}

fn duration(milliseconds: u64) -> String {
    match milliseconds % 1000 {
        0 => format!("{}s", milliseconds / 1000),
        _ => format!("{milliseconds}ms"),
    }
}

impl Display for Line {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.write_str(&self.words.join(" "))?;
        match self.remarks.is_empty() {
            true => Ok(()),
            false => write!(to, " # {}", self.remarks.join("; ")),
        }
    }
}

fn spec(spec: &Spec) -> Line {
    let Spec {
        replicas,
        acknowledge,
        when_short,
        reads,
        silence_milliseconds,
        rebuild,
        on_scale_down,
        keep_old_volume_seconds,
        keep_archive_seconds,
        adopts,
        mode,
    } = spec;
    let mut line = Line::default();
    line.value("replicas", replicas);
    line.word_if(*acknowledge == Acknowledge::Fsynced, "fsynced");
    line.word_if(*when_short == WhenShort::Continue, "continue");
    line.word_if(*reads == Reads::Strict, "strict-reads");
    line.milliseconds("silence", Some(*silence_milliseconds), Some(5_000));
    line.word_if(*rebuild == Rebuild::Manual, "manual-rebuild");
    line.word_if(*on_scale_down == OnScaleDown::Delete, "delete-volumes");
    for (key, seconds) in [
        ("keep-old-volume", keep_old_volume_seconds),
        ("keep-archive", keep_archive_seconds),
    ] {
        line.milliseconds(key, Some(seconds.saturating_mul(1000)), Some(0));
    }
    line.word_if(*adopts, "adopts");
    match mode {
        Mode::Run => {}
        Mode::Paused => line.value("mode", "paused"),
        Mode::Offline => line.value("mode", "offline"),
        Mode::Deleting => line.value("mode", "deleting"),
    }
    line
}

/// The value of the `fenced` annotation, with `/out` after fences that are in effect.
fn fenced(observed: &Observed) -> String {
    let ByHand {
        fenced,
        out,
        strange,
    } = &observed.by_hand;
    let names = fenced.iter().map(|ordinal| match out.contains(ordinal) {
        true => format!("{}/out", observed.name(*ordinal)),
        false => observed.name(*ordinal),
    });
    let words: Vec<String> = names.chain(strange.iter().cloned()).collect();
    words.join(",")
}

fn waits(waits: &Waits) -> Line {
    let Waits {
        short_milliseconds,
        closed_milliseconds,
        full_milliseconds,
        astray_milliseconds,
        lagging_milliseconds,
        slow_milliseconds,
        halted_milliseconds,
        frozen_milliseconds,
        unfrozen_milliseconds,
        left_milliseconds,
    } = waits;
    let mut line = Line::default();
    line.milliseconds("short", Some(*short_milliseconds), Some(0));
    line.milliseconds("closed", Some(*closed_milliseconds), Some(0));
    line.milliseconds("full", Some(*full_milliseconds), Some(0));
    line.milliseconds("astray", Some(*astray_milliseconds), Some(0));
    line.milliseconds_of("lagging", lagging_milliseconds);
    line.milliseconds_of("slow", slow_milliseconds);
    line.milliseconds_of("halted", halted_milliseconds);
    line.milliseconds("frozen", Some(*frozen_milliseconds), Some(0));
    line.milliseconds_of("unfrozen", unfrozen_milliseconds);
    line.milliseconds_of("left", left_milliseconds);
    line
}

fn left(observed: &Observed) -> Vec<String> {
    match &observed.left {
        Seen::Absent => Vec::new(),
        Seen::Unknown(_) => vec!["left: unknown".to_owned()],
        Seen::Present(volumes) => volumes
            .iter()
            .map(|volume| {
                let mut line = Line::default();
                line.value("volume", volume.ordinal);
                line.value("generation", volume.generation);
                if let Some(kept) = &volume.kept {
                    keeping(&mut line, kept);
                }
                format!("left: {line}")
            })
            .collect(),
    }
}

fn keeping(line: &mut Line, kept: &Keeping) {
    let Keeping {
        since: _,
        age_seconds,
        why,
    } = kept;
    line.word("kept");
    if let KeptBecause::Replaced(by) = why {
        line.value("replaced-by", by);
    }
    let age = age_seconds.map(|seconds| seconds.saturating_mul(1000));
    line.milliseconds("kept-for", age, None);
}

fn line(observed: &Observed, of: Ordinal, instance: &Instance) -> Line {
    let Instance {
        pod: seen_pod,
        claim: seen_claim,
        agent: seen_agent,
        refusal,
    } = instance;
    let mut line = Line::default();
    match (seen_agent, seen_pod) {
        (Seen::Present(said), _) => agent(&mut line, observed, of, said),
        (Seen::Unknown(silence), _) => {
            line.milliseconds("silent", Some(silence.milliseconds), None);
            line.remark(silence.why.clone());
        }
        (Seen::Absent, Seen::Absent) => {}
        (Seen::Absent, Seen::Present(_) | Seen::Unknown(_)) => line.word("noagent"),
    }
    match (seen_pod, seen_agent) {
        (Seen::Present(seen), _) => pod(&mut line, seen),
        (Seen::Absent, Seen::Absent) => line.word("nopod"),
        (Seen::Absent, Seen::Present(_) | Seen::Unknown(_)) => line.word("podless"),
        (Seen::Unknown(silence), _) => line.remark(format!("Pod not seen: {}", silence.why)),
    }
    match seen_claim {
        Seen::Present(seen) => claim(&mut line, seen),
        Seen::Absent => line.word("no-claim"),
        Seen::Unknown(silence) => line.remark(format!("claim not seen: {}", silence.why)),
    }
    line.value_if("refused", refusal.as_ref().map(|refusal| &refusal.act));
    line
}

fn pod(line: &mut Line, pod: &Pod) {
    line.value_if("role", pod.role.map(role_word));
    line.word_if(pod.deleting, "deleting");
    line.word_if(pod.ended, "ended");
    line.word_if(pod.outdated, "outdated");
    line.quoted("trouble", pod.trouble.as_deref());
    let reason = pod.trouble_reason.as_deref();
    line.value_if("reason", reason.filter(|reason| *reason != "Trouble"));
}

fn claim(line: &mut Line, claim: &Claim) {
    line.unless("claim", claim.generation, &0);
    line.word_if(!claim.served, "never-served");
    line.word_if(claim.kept, "kept");
    line.word_if(claim.marked && !claim.kept, "retained");
    line.word_if(claim.deleting, "claim-deleting");
}

fn agent(line: &mut Line, observed: &Observed, of: Ordinal, agent: &Agent) {
    let record = &observed.record;
    let there: BTreeSet<Ordinal> = observed.instances.keys().copied().collect();
    match (&agent.mysqld, &agent.volume) {
        (Mysqld::Running(said), _) => {
            server(line, said, (agent.seen_version, record.enforce), &there);
        }
        (Mysqld::Starting, volume) => {
            line.word("starting");
            on_volume(line, volume);
        }
        (
            Mysqld::Gated {
                failed_starts,
                message,
            },
            volume,
        ) => {
            on_volume(line, volume);
            line.unless("failed-starts", *failed_starts, &0);
            line.quoted("error", message.as_deref());
        }
    }
    line.unless("life", agent.incarnation.as_str(), &"1");
    line.unless("seen", agent.seen_version, &record.version);
    line.value_if("self-fenced", agent.self_fenced);
    for epoch in &agent.not_strict {
        line.value("not-strict", epoch);
    }
    line.word_if(agent.terminating, "terminating");
    line.quoted("job", agent.job.as_deref());
    line.quoted("job-failure", agent.job_failure.as_deref());
    line.milliseconds("settled", Some(agent.settled_milliseconds), Some(60_000));
    line.milliseconds("unanswered", Some(agent.unanswered_milliseconds), Some(0));
    let follows = observed
        .server(of)
        .is_some_and(|server| server.replication.is_some());
    let rest = follows.then_some(100);
    line.milliseconds("source-silent", agent.source_silent_milliseconds, rest);
    line.word_if(agent.room == Room::Full, "full");
    line.word_if(agent.room == Room::Scarce, "scarce");
    let flush = agent.flush.as_ref().map(|flush| flush.milliseconds);
    line.milliseconds("flush", flush, None);
    for archive in &agent.archives {
        let age = archive.age_seconds.map(|age| age.to_string());
        let age = age.as_deref().unwrap_or("-");
        let (name, gtids) = (&archive.name, set(&archive.gtids));
        line.value("archive", format!("{name}/{gtids}/{age}"));
    }
    line.quoted("told", memory(&agent.memory).as_deref());
}

fn on_volume(line: &mut Line, volume: &Volume) {
    match volume {
        Volume::Locked => line.word("locked"),
        Volume::Empty => line.word("empty"),
        Volume::PartialInitialise => line.word("half-initialised"),
        Volume::PartialClone => line.word("half-clone"),
        Volume::Data(data) => disk(line, data),
        Volume::Unreadable(why) => line.quoted("unreadable", Some(why)),
    }
}
