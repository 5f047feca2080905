//! Parser for the MySQL 9.7 slow log (`File_query_log::write_slow` in sql/log.cc).
//!
//! The format has no quoting, so a statement can imitate an entry header, as it can with
//! mysqldumpslow. Entries are therefore not suitable for auditing.

/// Longer statements are truncated and flagged.
pub(super) const STATEMENT_BYTES_MAX: usize = 4096;

/// Statement text, possibly truncated.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Statement {
    kept: Vec<u8>,
    text: String,
    cut: bool,
}

/// One slow log entry.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Entry {
    pub(super) mysqld_time: String,
    pub(super) user: String,
    pub(super) host: String,
    pub(super) mysqld_thread: Option<u64>,
    pub(super) query_time_seconds: Option<f64>,
    pub(super) lock_time_seconds: Option<f64>,
    pub(super) rows_sent: Option<u64>,
    pub(super) rows_examined: Option<u64>,
    /// Fields added by `log_slow_extra`.
    pub(super) details: Option<String>,
    /// The last schema logged. mysqld logs it only when it changes.
    pub(super) schema: Option<String>,
    pub(super) statement: Statement,
    pub(super) statement_bytes: u64,
}

/// Incrementally parses bytes into entries.
#[derive(Debug, Default)]
pub(super) struct Parser {
    line: Line,
    entry: Option<Entry>,
    part: Part,
    schema: Option<String>,
    strange: u64,
}

/// The parser's position within an entry.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Part {
    #[default]
    Head,
    /// After `SET timestamp=…;`.
    Statement,
    /// After a statement line that ends with a semicolon.
    Whole,
}

/// A line, possibly truncated. Header lines reach about 600 bytes with `log_slow_extra`.
#[derive(Debug, Default)]
struct Line {
    kept: Vec<u8>,
    bytes: u64,
    last: u8,
}

impl Parser {
    /// The entries that these bytes complete.
    pub(super) fn take(&mut self, bytes: &[u8]) -> Vec<Entry> {
        let mut entries = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            match piece.strip_suffix(b"\n") {
                None => self.line.extend(piece),
                Some(end) => {
                    self.line.extend(end);
                    let line = std::mem::take(&mut self.line);
                    entries.extend(self.end_of(&line));
                }
            }
        }
        entries
    }

    /// Takes the pending entry if it appears complete.
    pub(super) fn whole(&mut self) -> Option<Entry> {
        match self.part {
            Part::Whole if self.line.bytes == 0 => self.rest(),
            Part::Whole | Part::Head | Part::Statement => None,
        }
    }

    /// Takes the pending entry, even if incomplete.
    pub(super) fn rest(&mut self) -> Option<Entry> {
        if self.line.bytes > 0 {
            let line = std::mem::take(&mut self.line);
            let unexpected = self.end_of(&line);
            if unexpected.is_some() {
                return unexpected;
            }
        }
        let part = std::mem::take(&mut self.part);
        self.entry.take().map(|entry| entry.ended_at(part))
    }

    /// Returns the number of unparsable lines since the last call.
    pub(super) fn take_strange(&mut self) -> u64 {
        std::mem::take(&mut self.strange)
    }

    /// Parses a line. Returns the previous entry if this line ends it.
    fn end_of(&mut self, line: &Line) -> Option<Entry> {
        let text = String::from_utf8_lossy(&line.kept);
        let is_between = self.entry.is_none() || self.part == Part::Whole;
        if is_between {
            if let Some(time) = text.strip_prefix("# Time: ") {
                let former = self.rest();
                self.entry = Some(Entry {
                    mysqld_time: time.trim().to_owned(),
                    schema: self.schema.clone(),
                    ..Entry::default()
                });
                return former;
            }
            // Whenever it opens the file, mysqld writes three lines.
            if text.ends_with("started with:") {
                self.schema = None;
                return self.rest();
            }
        }
        let Some(entry) = &mut self.entry else {
            let is_of_the_head = text.is_empty()
                || text.starts_with("Tcp port: ")
                || text.starts_with("Time                 Id Command");
            self.strange += u64::from(!is_of_the_head);
            return None;
        };
        match self.part {
            Part::Statement | Part::Whole => {
                entry.statement_line(line);
                self.part = match line.last {
                    b';' => Part::Whole,
                    _ => Part::Statement,
                };
            }
            Part::Head => {
                if text.starts_with("SET ") && text.contains("timestamp=") {
                    self.part = Part::Statement;
                } else if let Some(schema) = text.strip_prefix("use ") {
                    self.schema = Some(schema.trim_end_matches(';').to_owned());
                    entry.schema = self.schema.clone();
                } else if !entry.head(&text) {
                    self.strange += 1;
                }
            }
        }
        None
    }
}

impl Line {
    fn extend(&mut self, piece: &[u8]) {
        let room = STATEMENT_BYTES_MAX - self.kept.len();
        self.kept.extend(&piece[..piece.len().min(room)]);
        self.bytes += u64::try_from(piece.len()).unwrap_or_default();
        if let Some(last) = piece.last() {
            self.last = *last;
        }
    }
}

impl Entry {
    /// Returns whether the line is a known header.
    fn head(&mut self, text: &str) -> bool {
        if let Some(who) = text.strip_prefix("# User@Host: ") {
            self.who(who);
            return true;
        }
        let Some(numbers) = text.strip_prefix("# Query_time: ") else {
            return false;
        };
        let mut words = numbers.split_whitespace();
        self.query_time_seconds = words.next().and_then(|word| word.parse().ok());
        let mut details = Vec::new();
        while let Some(name) = words.next() {
            let value = words.next().unwrap_or_default();
            match name {
                "Lock_time:" => self.lock_time_seconds = value.parse().ok(),
                "Rows_sent:" => self.rows_sent = value.parse().ok(),
                "Rows_examined:" => self.rows_examined = value.parse().ok(),
                "Thread_id:" => {}
                _ => details.push(format!("{name} {value}")),
            }
        }
        self.details = (!details.is_empty()).then(|| details.join(" "));
        true
    }

    /// `privileges-of[user] @ host [address]  Id:     8`
    fn who(&mut self, who: &str) {
        let (who, thread) = who.rsplit_once("  Id:").unwrap_or((who, ""));
        self.mysqld_thread = thread.trim().parse().ok();
        let (user, host) = who.rsplit_once(" @ ").unwrap_or((who, ""));
        let inner = user.split_once('[').map_or(user, |(_, inner)| inner);
        self.user = inner.strip_suffix(']').unwrap_or(inner).to_owned();
        let (name, address) = host.split_once('[').unwrap_or((host, ""));
        let name = name.trim();
        self.host = match name.is_empty() {
            true => address.trim_end_matches(']').to_owned(),
            false => name.to_owned(),
        };
    }

    fn statement_line(&mut self, line: &Line) {
        let Statement { kept, .. } = &mut self.statement;
        if self.statement_bytes > 0 {
            self.statement_bytes += 1;
            kept.push(b'\n');
        }
        self.statement_bytes += line.bytes;
        kept.extend(&line.kept);
        kept.truncate(STATEMENT_BYTES_MAX);
    }

    /// Finalizes the entry, removing the semicolon that mysqld appends.
    fn ended_at(mut self, part: Part) -> Self {
        if part == Part::Whole {
            self.statement_bytes -= 1;
        }
        let bytes = usize::try_from(self.statement_bytes).unwrap_or(usize::MAX);
        let Statement { kept, text, cut } = &mut self.statement;
        kept.truncate(bytes);
        *cut = bytes > kept.len();
        *text = String::from_utf8_lossy(&std::mem::take(kept)).into_owned();
        self
    }
}

impl Statement {
    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn is_cut(&self) -> bool {
        self.cut
    }
}

#[cfg(test)]
mod tests;
