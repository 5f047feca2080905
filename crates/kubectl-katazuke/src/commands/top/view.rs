//! Lays out a snapshot as lines of text, for both the screen and plain output.

use super::snapshot::{Blocker, Section, Session, SessionKind, Snapshot, WithSession};
use crate::shared::text::{format_table, or_dash, printable};

const PLAIN_ROWS_MAX: usize = 10;
const BLOCKERS_MAX: usize = 3;
const NAME_CHARS_MAX: usize = 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LineKind {
    Title,
    Header,
    /// Cut off at the edge of the screen.
    Row,
    Problem,
    /// Continued on the next line with a backslash, so that it can be copied.
    Command,
}

pub(super) type Line = (LineKind, String);

pub(super) fn plain_text(snapshot: &Snapshot) -> String {
    let lines = lines(snapshot, PLAIN_ROWS_MAX).into_iter();
    lines.map(|(_, text)| text + "\n").collect()
}

/// Shows up to `rows_max` rows of each section.
pub(super) fn lines(snapshot: &Snapshot, rows_max: usize) -> Vec<Line> {
    let Snapshot {
        cluster,
        namespace,
        instance,
        primary,
        at,
        interval_seconds,
        activity,
        replicas,
        cpu_throttled,
    } = snapshot;
    let role = if primary.as_ref() == Some(instance) {
        "primary"
    } else {
        "replica"
    };
    let title = format!("{instance}, {role} of {namespace}/{cluster}, at {at}");
    let mut page = Page {
        lines: vec![(LineKind::Title, printable(&title))],
        rows_max,
    };
    let lags = replicas.iter().map(|replica| {
        let lag = replica.lag_seconds.map(|seconds| format!("{seconds}s"));
        format!("{} {}", replica.name, lag.as_deref().unwrap_or("unknown"))
    });
    let lags = lags.collect::<Vec<_>>().join(", ");
    let lags = if lags.is_empty() {
        "no replicas"
    } else {
        &lags
    };
    page.push(LineKind::Row, &format!("Replica lag: {lags}"));
    for replica in replicas {
        if let Some(error) = &replica.error {
            page.push(LineKind::Problem, &format!("{}: {error}", replica.name));
        }
    }
    if !cpu_throttled.is_empty() {
        let problem = format!(
            "CPU throttled in the last minutes: {}. That slows all statements. Raise \
             spec.resources.limits.cpu, or reduce the load.",
            cpu_throttled.join(", ")
        );
        page.push(LineKind::Problem, &problem);
    }

    page.section(
        &counted("Lock waits", &activity.lock_waits),
        &activity.lock_waits,
        ["ID", "TIME", "BLOCKER", "LOCK", "STATEMENT"],
        |WithSession { row, session }| {
            let object = row.object.as_deref().map(|object| name(Some(object)));
            [
                row.id.to_string(),
                duration(session.as_ref().and_then(|session| session.seconds)),
                (row.blocked_by).map_or_else(|| "unknown".to_owned(), |id| id.to_string()),
                format!("{} {}", row.lock, object.unwrap_or_default()),
                statement(session.as_ref()),
            ]
        },
    );
    let mut waits = activity.lock_waits.rows.iter();
    let is_partial = waits.any(|wait| wait.row.blocked_by.is_none());
    let verb = if is_partial {
        "blocks at least"
    } else {
        "blocks"
    };
    for blocker in activity.blockers.iter().take(BLOCKERS_MAX.min(rows_max)) {
        page.blocker(blocker, verb);
    }
    page.section(
        &counted("Running statements", &activity.running),
        &activity.running,
        ["ID", "TIME", "USER", "STATE", "STATEMENT"],
        |session| {
            [
                session.id.to_string(),
                duration(session.seconds),
                name(session.user.as_deref()),
                name(session.state.as_deref()),
                statement(Some(session)),
            ]
        },
    );
    page.section(
        &format!("Busiest statements of the last {interval_seconds}s"),
        &activity.statements,
        [
            "TOTAL",
            "CALLS",
            "AVERAGE",
            "EXAMINED",
            "SCHEMA",
            "STATEMENT",
        ],
        |digest| {
            [
                latency(digest.microseconds),
                digest.calls.to_string(),
                latency(digest.microseconds / digest.calls.max(1)),
                digest.rows_examined.to_string(),
                name(digest.schema.as_deref()),
                digest.statement.clone(),
            ]
        },
    );
    page.section(
        "Oldest transactions",
        &activity.transactions,
        ["ID", "AGE", "USER", "LOCKED", "CHANGED", "STATEMENT"],
        |WithSession { row, session }| {
            let session = session.as_ref();
            let is_idle = session.is_some_and(Session::is_idle);
            let prefix = if is_idle { "idle after " } else { "" };
            [
                row.id.to_string(),
                duration(Some(row.seconds)),
                name(session.and_then(|session| session.user.as_deref())),
                row.rows_locked.to_string(),
                row.rows_modified.to_string(),
                format!("{prefix}{}", statement(session)),
            ]
        },
    );
    page.lines
}

struct Page {
    lines: Vec<Line>,
    rows_max: usize,
}

impl Page {
    fn push(&mut self, kind: LineKind, text: &str) {
        self.lines.push((kind, printable(text)));
    }

    fn section<T, const N: usize>(
        &mut self,
        title: &str,
        Section { rows, error }: &Section<T>,
        header: [&str; N],
        cells: impl Fn(&T) -> [String; N],
    ) {
        let suffix = match (rows.len(), error) {
            (0, None) => ": none".to_owned(),
            (count, _) if count > self.rows_max => format!(" (first {})", self.rows_max),
            _ => String::new(),
        };
        self.push(LineKind::Row, "");
        self.push(LineKind::Title, &format!("{title}{suffix}"));
        if let Some(error) = error {
            let extent = if rows.is_empty() {
                "Unknown"
            } else {
                "Incomplete"
            };
            self.push(LineKind::Problem, &format!("{extent}: {error}"));
        }
        if rows.is_empty() {
            return;
        }
        let mut table = vec![header.map(str::to_owned).to_vec()];
        table.extend(rows.iter().take(self.rows_max).map(|it| cells(it).to_vec()));
        let mut kind = LineKind::Header;
        for line in format_table(&table).lines() {
            self.push(kind, line);
            kind = LineKind::Row;
        }
    }

    fn blocker(&mut self, WithSession { row, session }: &WithSession<Blocker>, verb: &str) {
        let Blocker {
            id,
            waiters,
            kill_command,
        } = row;
        let plural = if *waiters == 1 { "" } else { "s" };
        let blocks = format!("{verb} {waiters} session{plural}");
        let text = match session {
            None if *id == 0 => format!(
                "A transaction without a connection {blocks}. It is rolling back, or XA RECOVER \
                 lists it."
            ),
            None => format!("Connection {id} {blocks}."),
            Some(session) => {
                let account = format!(
                    "{}@{}",
                    or_dash(session.user.as_deref()),
                    or_dash(session.host.as_deref())
                );
                let owner = match session.kind {
                    SessionKind::Client => account.as_str(),
                    SessionKind::Katazuke => "Katazuke",
                    SessionKind::System => "a server thread",
                };
                let state = match (session.is_idle(), session.transaction_seconds) {
                    (true, Some(_)) => "idle in a transaction",
                    (true, None) => "idle",
                    (false, _) if session.is_committing() => "committing",
                    (false, _) => "running",
                };
                let time = duration(session.seconds);
                format!("Connection {id} ({owner}), {state} for {time}, {blocks}.")
            }
        };
        self.push(LineKind::Problem, &text);
        if let Some(command) = kill_command {
            self.push(LineKind::Row, "Killing it rolls back its transaction:");
            self.push(LineKind::Command, command);
        } else if session.as_ref().is_some_and(Session::is_committing) {
            let advice = "It waits for a disk or a semi-sync replica; see kubectl katazuke status.";
            self.push(LineKind::Row, advice);
        }
    }
}

fn counted<T>(title: &str, section: &Section<T>) -> String {
    match section.rows.len() {
        0 => title.to_owned(),
        count => format!("{title}: {count}"),
    }
}

fn statement(session: Option<&Session>) -> String {
    or_dash(session.and_then(|session| session.statement.as_deref()))
}

/// Shortens a name, so that it leaves room for the statement.
fn name(text: Option<&str>) -> String {
    let text = or_dash(text);
    if text.chars().count() <= NAME_CHARS_MAX {
        return text;
    }
    text.chars().take(NAME_CHARS_MAX - 1).chain(['…']).collect()
}

fn duration(seconds: Option<i64>) -> String {
    match seconds.map(|seconds| seconds.max(0)) {
        None => or_dash(None),
        Some(seconds @ ..60) => format!("{seconds}s"),
        Some(seconds @ ..3600) => format!("{}m{:02}s", seconds / 60, seconds % 60),
        Some(seconds) => format!("{}h{:02}m", seconds / 3600, seconds / 60 % 60),
    }
}

fn latency(microseconds: u64) -> String {
    match microseconds {
        ..1000 => format!("{microseconds}µs"),
        1000..1_000_000 => format!("{}.{}ms", microseconds / 1000, microseconds / 100 % 10),
        _ => {
            let tenths = microseconds / 100_000;
            format!("{}.{}s", tenths / 10, tenths % 10)
        }
    }
}
