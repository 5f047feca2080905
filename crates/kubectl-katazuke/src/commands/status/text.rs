//! Formats the status of one cluster. Terms of the protocol appear only with `--verbose`.

use api::{
    DisruptionStatus, HaRecord, Level, MySQLCluster, MySQLClusterStatus, PrimaryChangeStatus,
    Reason, RetainedVolume, TransitionKind, TransitionStep,
};
use kube::ResourceExt;
use wire::explanation::Explanation;

use crate::shared::backups::format_backup_summary;
use crate::shared::cluster::find_condition;
use crate::shared::explanation::words::next_steps;
use crate::shared::fleet::problem::{Problem, follows_from_outage};
use crate::shared::fleet::summary::situation_text;
use crate::shared::narrative::{say_once, sentences};
use crate::shared::text::{
    self, ColorMode, Severity, format_proxy, format_table, or_dash, printable,
};

/// While the cluster is unavailable, `status.why` has what matters about instances in these situations.
const STATES_OF_AN_OUTAGE: [Reason; 8] = [
    Reason::Busy,
    Reason::DataGone,
    Reason::Detached,
    Reason::Gated,
    Reason::PrimaryClosed,
    Reason::Starting,
    Reason::TakesWrites,
    Reason::Unreachable,
];

pub(super) struct View<'a> {
    pub(super) cluster: &'a MySQLCluster,
    /// As in the list of clusters, worst first.
    pub(super) problems: &'a [Problem],
    /// Why the status is out of date, if the operator has stopped.
    pub(super) stopped: Option<String>,
    pub(super) explanation: Result<&'a Explanation, String>,
    /// The last switchover, if it was aborted.
    pub(super) abort: Option<String>,
    pub(super) verbose: bool,
}

impl View<'_> {
    pub(super) fn render(&self, color: ColorMode) -> String {
        let (name, namespace) = (
            self.cluster.name_any(),
            self.cluster.namespace().unwrap_or_default(),
        );
        let Some(status) = &self.cluster.status else {
            return format!(
                "{name} in {namespace} has no status yet. Check that the operator is running: \
                 kubectl get deployment --all-namespaces -l app.kubernetes.io/name=katazuke\n"
            );
        };
        let severity = match self.problems.first().map(|it| it.level) {
            Some(Level::Critical) => Severity::Error,
            Some(Level::Warning) => Severity::Warning,
            Some(Level::Notice | Level::Ok) | None => Severity::Normal,
        };
        let headline = color.colorize(&self.headline(status), severity);
        let mut sections = vec![format!("{name} in {namespace}: {headline}\n")];
        sections.extend(
            self.paragraphs(status)
                .iter()
                .map(|it| printable(it) + "\n"),
        );
        let facts = self.facts(status).into_iter();
        let facts = facts.map(|(label, value)| vec![format!("  {label}"), printable(&value)]);
        sections.push(format_table(&facts.collect::<Vec<_>>()));
        sections.push(format_table(&self.instance_rows(status)));
        if self.verbose {
            sections.push(format_table(&condition_rows(status)));
        }
        sections.push(
            status
                .retained_volumes
                .iter()
                .map(format_retained_pvc)
                .collect(),
        );
        sections.retain(|it| !it.is_empty());
        sections.join("\n")
    }

    /// The situation describes only the instances, which can be healthy while logins fail.
    fn headline(&self, status: &MySQLClusterStatus) -> String {
        let situation = situation_text(status.situation.as_deref(), self.is_false("Ready"));
        let has = |reason: Reason| self.problems.iter().any(|it| it.reason == reason);
        if has(Reason::NamespaceTerminating) {
            "namespace terminating".to_owned()
        } else if self.is_false(api::LOGINS_SUCCEED) {
            "application logins fail".to_owned()
        } else if self.is_false(api::PROGRESSING)
            && status.situation.as_deref() == Some(Reason::Bootstrapping.name())
        {
            "creation blocked".to_owned()
        } else if self.stopped.is_some() || has(Reason::StatusOutdated) {
            format!("{situation} (status out of date)")
        } else {
            situation
        }
    }

    fn is_false(&self, kind: &str) -> bool {
        find_condition(self.cluster, kind).is_some_and(|it| it.status == "False")
    }

    /// The messages of the conditions that the line `impact` stands for.
    fn omitted_messages<'a>(&self, status: &'a MySQLClusterStatus) -> Vec<&'a str> {
        if self.verbose || status.situation.as_deref() == Some(Reason::Healthy.name()) {
            return Vec::new();
        }
        let conditions = status.conditions.iter();
        conditions
            .filter(|it| follows_from_outage(it))
            .filter(|it| match it.type_.as_str() {
                "Durable" | "FailoverPossible" => true,
                "Archiving" => self.is_false("Available"),
                _ => false,
            })
            .map(|it| &*it.message)
            .collect()
    }

    /// A warning that needs no action can last for years, so it gets one line instead of a paragraph.
    fn is_shortened(&self, status: &MySQLClusterStatus, problem: &Problem) -> bool {
        let is_warning = status.warnings.iter().any(|it| it.reason == problem.reason);
        is_warning && problem.level == Level::Notice && !self.verbose
    }

    fn paragraphs(&self, status: &MySQLClusterStatus) -> Vec<String> {
        let consequences = self.omitted_messages(status);
        // A deletion explains all the rest.
        let deletion = self
            .problems
            .iter()
            .find(|it| it.reason == Reason::NamespaceTerminating);
        if let Some(deletion) = deletion.filter(|_| !self.verbose) {
            return vec![deletion.message.clone()];
        }
        let mut messages: Vec<String> = self.stopped.iter().chain(&status.why).cloned().collect();
        let problems = self.problems.iter().filter(|it| {
            // `status.why` describes the situation, but not that a deletion is stuck.
            let is_stuck = it.reason == Reason::Deleting && it.level <= Level::Warning;
            let is_situation = Some(&it.reason) == status.situation.as_ref() && !is_stuck;
            // The line `backup` says so.
            let is_fact = it.reason == Reason::NoBackup && self.cluster.spec.backup.is_none();
            let is_omitted = self.is_shortened(status, it) || consequences.contains(&&*it.message);
            !(is_situation || is_fact || is_omitted)
        });
        messages.extend(problems.map(|problem| {
            let is_warning = status.warnings.iter().any(|it| it.reason == problem.reason);
            let is_said = status
                .why
                .as_ref()
                .is_some_and(|it| it.contains(&problem.message));
            if is_warning && !is_said {
                format!("Warning {}: {}", problem.reason, problem.message)
            } else {
                problem.message.clone()
            }
        }));
        let is_available =
            find_condition(self.cluster, "Available").is_some_and(|it| it.status == "True");
        let instances = status.instances.iter();
        let instances = instances.filter(|it| {
            is_available || self.verbose || !Reason::any(&STATES_OF_AN_OUTAGE, &it.situation)
        });
        messages.extend(instances.filter_map(|instance| {
            let (name, message) = (&instance.name, instance.message.as_ref()?);
            let is_named = message.contains(name);
            Some(if is_named {
                message.clone()
            } else {
                format!("{name}: {message}")
            })
        }));
        let names: Vec<&str> = status.instances.iter().map(|it| &*it.name).collect();
        say_once(&messages, &names)
    }

    /// What the conditions that have no paragraph mean for the application.
    fn impact(&self) -> Option<String> {
        let impacts = [
            ("Available", "no writes"),
            ("Durable", "reduced durability"),
            ("FailoverPossible", "no failover"),
        ];
        let is_lost = |kind: &str| {
            let condition = find_condition(self.cluster, kind);
            condition.is_some_and(|it| it.status == "False" && it.reason != Reason::SingleInstance)
        };
        let impacts: Vec<&str> = impacts
            .iter()
            .filter(|it| is_lost(it.0))
            .map(|it| it.1)
            .collect();
        (!impacts.is_empty()).then(|| impacts.join(", "))
    }

    fn facts(&self, status: &MySQLClusterStatus) -> Vec<(&'static str, String)> {
        let (cluster, spec) = (self.cluster, &self.cluster.spec);
        let (name, namespace) = (cluster.name_any(), cluster.namespace().unwrap_or_default());
        let worst = self
            .problems
            .first()
            .filter(|it| it.level <= Level::Warning);
        let source = spec
            .source
            .as_ref()
            .zip(status.source.as_ref())
            .map(|(spec, source)| {
                let lag = match source.lag_seconds {
                    Some(0) if source.phase != api::SourcePhase::CaughtUp => {
                        ", less than 10 s behind".to_owned()
                    }
                    Some(seconds @ 1..) => format!(", at least {seconds} s behind"),
                    Some(0) | None => String::new(),
                };
                format!("{}:{}: {}{lag}", spec.host, spec.port, source.phase)
            });
        let change = |it: &Option<_>| {
            it.as_ref()
                .map(|it| format_primary_change(it, self.verbose))
        };
        let drains = status
            .disruption
            .as_ref()
            .map(|it| format_drain_wait(it, &spec.max_drain_wait, self.verbose));
        // The other reasons are problems, which have a paragraph.
        let routine = [Reason::RolloutRunning, Reason::WaitingForWindow];
        let rollout = find_condition(cluster, api::UP_TO_DATE);
        let rollout = rollout.filter(|it| Reason::any(&routine, &it.reason));
        let mut facts = vec![
            ("impact", self.impact()),
            (
                "runbook",
                worst.map(|it| format!("docs/runbooks/{}.md", it.runbook.name())),
            ),
            (
                "proxy",
                spec.proxy.as_ref().map(|_| format_proxy(&namespace, &name)),
            ),
            ("source", source),
            ("rollout", rollout.map(|it| it.message.clone())),
            ("last failover", change(&status.last_failover)),
            ("last switchover", change(&status.last_switchover)),
            ("aborted", self.abort.clone()),
            ("drains", drains),
            ("backup", Some(format_backup_summary(cluster))),
        ];
        let notices = self
            .problems
            .iter()
            .filter(|it| self.is_shortened(status, it));
        facts.extend(notices.map(|it| {
            let summary = sentences(&it.message).next();
            ("notice", summary.map(|it| format!("{it} See --verbose.")))
        }));
        if self.verbose {
            let compared =
                find_condition(cluster, api::INSTANCES_EQUAL).filter(|it| it.status != "False");
            let next = match &self.explanation {
                Ok(explanation) => next_steps(explanation).join("; "),
                Err(reason) => format!("its next action and the lag are unavailable: {reason}"),
            };
            facts.extend([
                ("compared", compared.map(|it| it.message.clone())),
                (
                    "HA record",
                    status.ha.as_ref().map(|it| format_ha_state(&name, it)),
                ),
                ("operator", Some(or_dash(Some(&next)))),
            ]);
        }
        facts
            .into_iter()
            .filter_map(|(label, value)| Some((label, value?)))
            .collect()
    }

    fn instance_rows(&self, status: &MySQLClusterStatus) -> Vec<Vec<String>> {
        let header = [
            "INSTANCE",
            "SITUATION",
            "LAG",
            "MYSQL",
            "ROLE",
            "PVC",
            "ROLLBACKS",
            "AGENT",
        ];
        let lag = |name: &str| {
            let mut observed = self.explanation.as_ref().ok()?.instances.iter();
            Some(format!(
                "{} s",
                observed.find(|it| it.name == name)?.lag_seconds?
            ))
        };
        let mut rows = vec![header.map(str::to_owned).to_vec()];
        rows.extend(status.instances.iter().map(|instance| {
            let cells = [
                Some(instance.name.clone()),
                Some(text::instance_situation(&instance.situation).to_owned()),
                lag(&instance.name),
                instance.mysql_version.clone(),
                instance.role.map(|it| text::role_name(it).to_owned()),
                instance.volume.clone(),
                instance.archives.as_ref().map(|it| it.count.to_string()),
                instance.agent_version.clone(),
            ];
            cells.map(|it| printable(&or_dash(it.as_deref()))).to_vec()
        }));
        for row in rows.iter_mut().filter(|_| !self.verbose) {
            row.truncate(4);
        }
        rows
    }
}

fn format_drain_wait(disruption: &DisruptionStatus, limit: &str, verbose: bool) -> String {
    let since = disruption.since.0;
    let state = if disruption.limit_reached {
        format!("unsafe since {since}, but allowed after spec.maxDrainWait ({limit})")
    } else {
        format!("blocked since {since}, for at most {limit}")
    };
    // The cause is usually one of the problems above.
    if verbose {
        format!("{state}: {}", disruption.message)
    } else {
        state
    }
}

/// Retained PVCs cost money, and appear nowhere else in the output.
fn format_retained_pvc(volume: &RetainedVolume) -> String {
    let RetainedVolume { name, reason, .. } = volume;
    let until = volume.delete_after.as_ref().map(|it| it.0.to_string());
    let until = until.as_deref().unwrap_or("you delete it");
    format!("PVC {name} is retained until {until}: {reason}\n")
}

fn format_ha_state(cluster: &str, record: &HaRecord) -> String {
    let ackers: Vec<String> = record
        .ackers
        .iter()
        .map(|acker| format!("{cluster}-{}", acker.ordinal))
        .collect();
    let change = record
        .transition
        .as_ref()
        .map_or_else(String::new, |change| {
            let kind = match change.kind {
                TransitionKind::Failover => "failover",
                TransitionKind::Switchover => "switchover",
                TransitionKind::Reconfigure => "semi-sync change",
            };
            let step = match change.step {
                TransitionStep::Fencing => "disconnecting the replicas from the old primary",
                TransitionStep::Demoting => "making the old primary read-only",
                TransitionStep::Promoting => "making the new primary writable",
                TransitionStep::Removing => "removing replicas",
            };
            format!("; {kind} {} is {step}", change.id)
        });
    text::format_ha_record(record.epoch, record.version, record.k, &ackers) + &change
}

fn format_primary_change(change: &PrimaryChangeStatus, verbose: bool) -> String {
    let PrimaryChangeStatus {
        at,
        from,
        to,
        reason,
        ..
    } = change;
    let summary = format!("{}: {from} → {to}", at.0);
    let gap = change.write_gap_milliseconds;
    let gap = gap.map(|it| format!(", write gap {}.{:02} s", it / 1000, it % 1000 / 10));
    if verbose {
        format!("{summary}{}: {reason}", gap.unwrap_or_default())
    } else {
        summary
    }
}

fn condition_rows(status: &MySQLClusterStatus) -> Vec<Vec<String>> {
    let header = ["CONDITION", "STATUS", "REASON", "SINCE"].map(str::to_owned);
    let rows = status.conditions.iter().map(|it| {
        let since = it.last_transition_time.0.to_string();
        [&it.type_, &it.status, &it.reason, &since].map(|it| printable(it))
    });
    [header].into_iter().chain(rows).map(Vec::from).collect()
}
