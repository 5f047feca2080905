//! Renders the report as text, truncating long lists of violations.

use std::fmt::{self, Display, Formatter};

use super::forks::Fork;
use super::report::{Instance, LostWrite, Outcome, Report};

/// The maximum number of violations listed per kind. Counts are not truncated.
const NAMED_MAX: usize = 20;

impl Report {
    /// Truncates each list of violations to a readable length.
    #[must_use]
    pub fn shortened(mut self) -> Self {
        self.lost_writes.truncate(NAMED_MAX);
        self.never_attempted_writes.truncate(NAMED_MAX);
        self.forks.truncate(NAMED_MAX);
        self
    }
}

impl Display for Report {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        writeln!(
            to,
            "{} writes attempted: {} acknowledged, {} failed, {} unknown ({} of them committed)",
            self.attempted, self.ok, self.failed, self.unknown, self.recovered
        )?;
        if let Some(milliseconds) = self.longest_without_write_milliseconds {
            let (seconds, rest) = (milliseconds / 1000, milliseconds % 1000);
            writeln!(to, "longest write downtime: {seconds}.{rest:03} s")?;
        }
        for one in &self.acknowledged_by {
            writeln!(to, "acknowledged by {} since {}", one.server, one.since)?;
        }
        for instance in &self.instances {
            writeln!(to, "{instance}")?;
        }
        for note in &self.notes {
            writeln!(to, "note: {note}")?;
        }
        self.broken_promises(to)?;
        writeln!(to, "{}", self.sentence())
    }
}

impl Report {
    fn broken_promises(&self, to: &mut Formatter<'_>) -> fmt::Result {
        list(to, "lost", self.lost, &self.lost_writes)?;
        let rows = &self.never_attempted_writes;
        list(to, "unexpected row", self.never_attempted, rows)?;
        list(to, "fork", self.forked, &self.forks)
    }

    /// Returns the last line of the report.
    fn sentence(&self) -> String {
        match self.outcome {
            Outcome::Kept => format!("PASS: all {} acknowledged writes are present", self.ok),
            Outcome::Broken if self.lost + self.never_attempted + self.forked == 0 => {
                "FAIL: the instances have diverged; see above".to_owned()
            }
            Outcome::Broken => format!(
                "FAIL: {} lost writes, {} unexpected rows, {} forks",
                self.lost, self.never_attempted, self.forked
            ),
            Outcome::Unclear => {
                "INCONCLUSIVE: data loss could not be ruled out; see above".to_owned()
            }
        }
    }
}

fn list<T: Display>(to: &mut Formatter<'_>, what: &str, count: usize, named: &[T]) -> fmt::Result {
    for one in named.iter().take(NAMED_MAX) {
        writeln!(to, "{what}: {one}")?;
    }
    match count.saturating_sub(NAMED_MAX) {
        0 => Ok(()),
        more => writeln!(to, "{what}: {more} more"),
    }
}

impl Display for Instance {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        write!(to, "{}", self.address)?;
        if let Some(server) = &self.server {
            write!(to, " ({server})")?;
        }
        match (&self.not_compared, self.lacks) {
            (Some(why), 0) => write!(to, ": inconclusive: {why}"),
            (Some(why), lacks) => write!(to, ": missing writes: {lacks}; inconclusive: {why}"),
            (None, 0) => write!(to, ": no missing writes"),
            (None, lacks) => write!(to, ": missing writes: {lacks}"),
        }?;
        match self.beyond {
            0 => Ok(()),
            beyond => write!(to, "; extra writes not on the endpoint: {beyond}"),
        }
    }
}

impl Display for LostWrite {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        write!(to, "write {}", self.id)?;
        if let Some((log, position)) = self.place {
            write!(to, " (log {log}, position {position})")?;
        }
        match &self.server {
            Some(server) => write!(to, ", acknowledged at {} by {server}", self.answered_at)?,
            None => write!(to, ", not acknowledged, but read by an acknowledged append")?,
        }
        if let Some(gtid) = &self.gtid {
            write!(to, ", GTID {gtid}")?;
        }
        write!(to, "; missing on {}", self.missing_on.join(", "))?;
        match self.still_on.is_empty() {
            true => Ok(()),
            false => write!(to, "; still on {}", self.still_on.join(", ")),
        }
    }
}

impl Display for Fork {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        let Self {
            log,
            position,
            writes,
        } = self;
        let ids: Vec<String> = writes.iter().map(u64::to_string).collect();
        write!(
            to,
            "log {log}, position {position}: writes {}",
            ids.join(", ")
        )
    }
}
