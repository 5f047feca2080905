//! Renders the report as text, truncating long lists of violations.

use std::fmt::{self, Display, Formatter};

use super::forks::LogFork;
use super::report::{InstanceReport, LostWrite, VerifyOutcome, VerifyReport};

/// The maximum number of violations listed per kind. Counts are not truncated.
const MAX_LISTED_VIOLATIONS: usize = 20;

impl VerifyReport {
    /// Truncates each list of violations to a readable length.
    #[must_use]
    pub fn truncated(mut self) -> Self {
        self.lost_writes.truncate(MAX_LISTED_VIOLATIONS);
        self.never_attempted_writes.truncate(MAX_LISTED_VIOLATIONS);
        self.forks.truncate(MAX_LISTED_VIOLATIONS);
        self
    }
}

impl Display for VerifyReport {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} writes attempted: {} acknowledged, {} failed, {} unknown ({} of them committed)",
            self.attempted, self.ok, self.failed, self.unknown, self.recovered
        )?;
        if let Some(milliseconds) = self.longest_without_write_milliseconds {
            let seconds = milliseconds / 1000;
            let rest = milliseconds % 1000;
            writeln!(f, "longest write gap: {seconds}.{rest:03} s")?;
        }
        for item in &self.acknowledged_by {
            writeln!(f, "acknowledged by {} since {}", item.server, item.since)?;
        }
        for instance in &self.instances {
            writeln!(f, "{instance}")?;
        }
        for note in &self.notes {
            writeln!(f, "note: {note}")?;
        }
        write_list(f, "lost", self.lost, &self.lost_writes)?;
        let rows = &self.never_attempted_writes;
        write_list(f, "unexpected row", self.never_attempted, rows)?;
        write_list(f, "fork", self.forked, &self.forks)?;
        writeln!(f, "{}", self.summary_line())
    }
}

impl VerifyReport {
    fn summary_line(&self) -> String {
        match self.outcome {
            VerifyOutcome::Passed => {
                format!("PASS: all {} acknowledged writes are present", self.ok)
            }
            VerifyOutcome::Failed if self.lost + self.never_attempted + self.forked == 0 => {
                "FAIL: the instances have diverged; see above".to_owned()
            }
            VerifyOutcome::Failed => format!(
                "FAIL: {} lost writes, {} unexpected rows, {} forks",
                self.lost, self.never_attempted, self.forked
            ),
            VerifyOutcome::Inconclusive => {
                "INCONCLUSIVE: data loss could not be ruled out; see above".to_owned()
            }
        }
    }
}

fn write_list<T: Display>(
    f: &mut Formatter<'_>,
    label: &str,
    count: usize,
    items: &[T],
) -> fmt::Result {
    for item in items.iter().take(MAX_LISTED_VIOLATIONS) {
        writeln!(f, "{label}: {item}")?;
    }
    match count.saturating_sub(MAX_LISTED_VIOLATIONS) {
        0 => Ok(()),
        more => writeln!(f, "{label}: {more} more"),
    }
}

impl Display for InstanceReport {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.address)?;
        if let Some(server) = &self.server {
            write!(f, " ({server})")?;
        }
        match (&self.not_compared, self.missing_writes) {
            (Some(reason), 0) => write!(f, ": inconclusive: {reason}"),
            (Some(reason), missing) => {
                write!(f, ": missing writes: {missing}; inconclusive: {reason}")
            }
            (None, 0) => write!(f, ": no missing writes"),
            (None, missing) => write!(f, ": missing writes: {missing}"),
        }?;
        match self.extra_writes {
            0 => Ok(()),
            extra_writes => write!(f, "; extra writes not on the endpoint: {extra_writes}"),
        }
    }
}

impl Display for LostWrite {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "write {}", self.id)?;
        if let Some((log, position)) = self.place {
            write!(f, " (log {log}, position {position})")?;
        }
        match &self.server {
            Some(server) => write!(f, ", acknowledged at {} by {server}", self.answered_at)?,
            None => write!(f, ", not acknowledged, but read by an acknowledged append")?,
        }
        if let Some(gtid) = &self.gtid {
            write!(f, ", GTID {gtid}")?;
        }
        write!(f, "; missing on {}", self.missing_on.join(", "))?;
        if self.still_on.is_empty() {
            Ok(())
        } else {
            write!(f, "; still on {}", self.still_on.join(", "))
        }
    }
}

impl Display for LogFork {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { log, position, .. } = self;
        let ids: Vec<String> = self.writes.iter().map(u64::to_string).collect();
        write!(
            f,
            "log {log}, position {position}: writes {}",
            ids.join(", ")
        )
    }
}
