//! Parser for the MySQL 9.7 slow log (`File_query_log::write_slow` in sql/log.cc).
//!
//! The format has no quoting, so a statement can imitate an entry header, as it can with
//! mysqldumpslow. Entries are therefore not suitable for auditing.

/// Longer statements are truncated and flagged.
pub(super) const STATEMENT_BYTES_MAX: usize = 4096;

#[derive(Debug, Default, PartialEq)]
pub(super) struct Statement {
    buffer: Vec<u8>,
    text: String,
    truncated: bool,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct SlowLogEntry {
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

#[derive(Debug, Default)]
pub(super) struct SlowLogParser {
    line: LineBuffer,
    entry: Option<SlowLogEntry>,
    state: ParserState,
    schema: Option<String>,
    unparsed_lines: u64,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum ParserState {
    #[default]
    Header,
    /// After `SET timestamp=…;`.
    Statement,
    /// After a statement line that ends with a semicolon.
    Complete,
}

/// A line, possibly truncated. Header lines reach about 600 bytes with `log_slow_extra`.
#[derive(Debug, Default)]
struct LineBuffer {
    buffer: Vec<u8>,
    bytes: u64,
    last: u8,
}

impl SlowLogParser {
    /// The entries that these bytes complete.
    pub(super) fn feed(&mut self, bytes: &[u8]) -> Vec<SlowLogEntry> {
        let mut entries = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            match piece.strip_suffix(b"\n") {
                None => self.line.extend(piece),
                Some(end) => {
                    self.line.extend(end);
                    let line = std::mem::take(&mut self.line);
                    entries.extend(self.parse_line(&line));
                }
            }
        }
        entries
    }

    pub(super) fn take_complete_entry(&mut self) -> Option<SlowLogEntry> {
        match self.state {
            ParserState::Complete if self.line.bytes == 0 => self.flush(),
            ParserState::Complete | ParserState::Header | ParserState::Statement => None,
        }
    }

    /// Takes the pending entry, even if incomplete.
    pub(super) fn flush(&mut self) -> Option<SlowLogEntry> {
        if self.line.bytes > 0 {
            let line = std::mem::take(&mut self.line);
            let unexpected = self.parse_line(&line);
            if unexpected.is_some() {
                return unexpected;
            }
        }
        let state = std::mem::take(&mut self.state);
        self.entry.take().map(|entry| entry.finalize(state))
    }

    /// Returns the number of unparsable lines since the last call.
    pub(super) fn take_unparsed_count(&mut self) -> u64 {
        std::mem::take(&mut self.unparsed_lines)
    }

    /// Parses a line. Returns the previous entry if this line ends it.
    fn parse_line(&mut self, line: &LineBuffer) -> Option<SlowLogEntry> {
        let text = String::from_utf8_lossy(&line.buffer);
        let is_between = self.entry.is_none() || self.state == ParserState::Complete;
        if is_between {
            if let Some(time) = text.strip_prefix("# Time: ") {
                let previous = self.flush();
                self.entry = Some(SlowLogEntry {
                    mysqld_time: time.trim().to_owned(),
                    schema: self.schema.clone(),
                    ..SlowLogEntry::default()
                });
                return previous;
            }
            // Whenever it opens the file, mysqld writes three lines.
            if text.ends_with("started with:") {
                self.schema = None;
                return self.flush();
            }
        }
        let Some(entry) = &mut self.entry else {
            let is_file_header = text.is_empty()
                || text.starts_with("Tcp port: ")
                || text.starts_with("Time                 Id Command");
            self.unparsed_lines += u64::from(!is_file_header);
            return None;
        };
        match self.state {
            ParserState::Statement | ParserState::Complete => {
                entry.append_statement_line(line);
                self.state = match line.last {
                    b';' => ParserState::Complete,
                    _ => ParserState::Statement,
                };
            }
            ParserState::Header => {
                if text.starts_with("SET ") && text.contains("timestamp=") {
                    self.state = ParserState::Statement;
                } else if let Some(schema) = text.strip_prefix("use ") {
                    self.schema = Some(schema.trim_end_matches(';').to_owned());
                    entry.schema = self.schema.clone();
                } else if !entry.parse_header(&text) {
                    self.unparsed_lines += 1;
                }
            }
        }
        None
    }
}

impl LineBuffer {
    fn extend(&mut self, piece: &[u8]) {
        let capacity = STATEMENT_BYTES_MAX - self.buffer.len();
        self.buffer.extend(&piece[..piece.len().min(capacity)]);
        self.bytes += u64::try_from(piece.len()).unwrap_or_default();
        if let Some(last) = piece.last() {
            self.last = *last;
        }
    }
}

impl SlowLogEntry {
    /// Returns whether the line is a known header.
    fn parse_header(&mut self, text: &str) -> bool {
        if let Some(user_host) = text.strip_prefix("# User@Host: ") {
            self.parse_user_host(user_host);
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
    fn parse_user_host(&mut self, user_host: &str) {
        let (user_host, thread) = user_host.rsplit_once("  Id:").unwrap_or((user_host, ""));
        self.mysqld_thread = thread.trim().parse().ok();
        let (user, host) = user_host.rsplit_once(" @ ").unwrap_or((user_host, ""));
        let inner = user.split_once('[').map_or(user, |(_, inner)| inner);
        self.user = inner.strip_suffix(']').unwrap_or(inner).to_owned();
        let (name, address) = host.split_once('[').unwrap_or((host, ""));
        let name = name.trim();
        self.host = if name.is_empty() {
            address.trim_end_matches(']').to_owned()
        } else {
            name.to_owned()
        };
    }

    fn append_statement_line(&mut self, line: &LineBuffer) {
        let Statement { buffer, .. } = &mut self.statement;
        if self.statement_bytes > 0 {
            self.statement_bytes += 1;
            buffer.push(b'\n');
        }
        self.statement_bytes += line.bytes;
        buffer.extend(&line.buffer);
        buffer.truncate(STATEMENT_BYTES_MAX);
    }

    /// Finalizes the entry, removing the semicolon that mysqld appends.
    fn finalize(mut self, state: ParserState) -> Self {
        if state == ParserState::Complete {
            self.statement_bytes -= 1;
        }
        let bytes = usize::try_from(self.statement_bytes).unwrap_or(usize::MAX);
        let mut buffer = std::mem::take(&mut self.statement.buffer);
        buffer.truncate(bytes);
        self.statement.truncated = bytes > buffer.len();
        self.statement.text = String::from_utf8_lossy(&buffer).into_owned();
        self
    }
}

impl Statement {
    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn is_truncated(&self) -> bool {
        self.truncated
    }
}

#[cfg(test)]
mod tests;
