//! Parses mysqld's error log, and finds in it why the process exited.
//!
//! A failed start logs its cause first, followed by the consequences. But mysqld also logs errors
//! that it survives, such as a missing plugin, and does not mark them. The summary therefore lists
//! the startup's errors in order, without those that only say that it failed.

/// Errors that follow a cause and add nothing to it.
const CONSEQUENCE_CODES: [&str; 8] = [
    "MY-010020", // The data dictionary failed to initialize.
    "MY-010119", // Aborting.
    "MY-010168", // The built-in plugins failed to initialize.
    "MY-010334", // The data dictionary's storage engine failed to initialize.
    "MY-010746", // A plugin's options could not be parsed.
    "MY-012930", // InnoDB aborted its initialization.
    "MY-013236", // The designated data directory is unusable.
    "MY-013455", // The newly created data directory is unusable.
];
const READY_CODE: &str = "MY-010931";

/// Together, these keep a summary within the message that a backup Job can report.
const ERRORS_MAX: usize = 5;
const MESSAGE_BYTES_MAX: usize = 250;

/// What follows one of these is SQL text. The statements of an init file contain passwords.
const STATEMENT_MARKERS: [&str; 3] = [" near '", "IDENTIFIED ", "Query: "];

/// One line in mysqld's traditional format.
#[derive(Debug, PartialEq, Eq)]
pub struct Line<'a> {
    pub time: &'a str,
    pub thread: &'a str,
    pub severity: &'a str,
    pub code: &'a str,
    pub subsystem: &'a str,
    pub message: &'a str,
}

impl<'a> Line<'a> {
    /// Parses `2026-11-30T16:26:12.476359Z 0 [System] [MY-015150] [Server] text`.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (time, rest) = text.split_once(' ')?;
        let (thread, rest) = rest.split_once(' ')?;
        let (severity, rest) = rest.strip_prefix('[')?.split_once("] [")?;
        let (code, rest) = rest.split_once("] [")?;
        let (subsystem, message) = rest.split_once("] ")?;
        Some(Self {
            time,
            thread,
            severity,
            code,
            subsystem,
            message,
        })
    }

    fn quote(&self) -> String {
        format!("{} {}", self.code, sanitize(self.message))
    }
}

/// The errors of one mysqld process. Each start needs a new value.
#[derive(Debug, Default)]
pub struct Errors {
    /// The possible causes of an exit, oldest first.
    causes: Vec<String>,
    first_consequence: Option<String>,
    /// The last warning before that. Some fatal problems are only logged as warnings.
    last_warning: Option<String>,
    is_ready: bool,
    has_error_line: bool,
}

impl Errors {
    /// Reads a complete log.
    pub fn from_log(log: &str) -> Self {
        let mut errors = Self::default();
        for line in log.lines() {
            errors.add_line(line);
        }
        errors
    }

    pub fn add_line(&mut self, text: &str) {
        let Some(line) = Line::parse(text) else {
            if let Some(message) = unformatted_error(text) {
                self.add_cause(sanitize(message));
            }
            return;
        };
        self.has_error_line |= line.severity == "ERROR";
        match line.severity {
            "ERROR" if CONSEQUENCE_CODES.contains(&line.code) => {
                self.first_consequence.get_or_insert_with(|| line.quote());
            }
            "ERROR" => self.add_cause(line.quote()),
            "Warning" if self.first_consequence.is_none() => self.last_warning = Some(line.quote()),
            // mysqld has survived all errors so far.
            _ if line.code == READY_CODE => {
                self.is_ready = true;
                self.causes.clear();
                self.first_consequence = None;
            }
            _ => {}
        }
    }

    /// Whether any line had the severity ERROR.
    pub fn has_error_line(&self) -> bool {
        self.has_error_line
    }

    /// Why mysqld exited, on one line and without SQL text. `None` if it logged no error.
    pub fn summary(&self) -> Option<String> {
        if !self.causes.is_empty() {
            return Some(self.causes.join("; then "));
        }
        let consequence = self.first_consequence.as_ref()?;
        Some(match &self.last_warning {
            Some(warning) => format!("{consequence}, after the warning {warning}"),
            None => consequence.clone(),
        })
    }

    fn add_cause(&mut self, cause: String) {
        if self.causes.contains(&cause) {
            return;
        }
        if self.causes.len() == ERRORS_MAX {
            self.causes.remove(self.least_useful_cause());
        }
        self.causes.push(cause);
    }

    /// A running server fails for a recent error. A startup fails for one of its first errors or,
    /// if it survives those, for one of its last.
    fn least_useful_cause(&self) -> usize {
        if self.is_ready {
            return 0;
        }
        let codes: Vec<_> = self.causes.iter().map(|it| it.split(' ').next()).collect();
        let repeated = (1..codes.len()).find(|index| codes[..*index].contains(&codes[*index]));
        repeated.unwrap_or(ERRORS_MAX / 2)
    }
}

/// Recognizes what the dynamic loader, the option file parser and the signal handler print.
fn unformatted_error(text: &str) -> Option<&str> {
    if let Some(start) = text.find("mysqld got signal") {
        return Some(&text[start..]);
    }
    let (program, message) = text.split_once(": ")?;
    let is_error = program.ends_with("mysqld") && !message.starts_with("[Warning]");
    is_error.then(|| message.trim_start_matches("[ERROR] "))
}

/// Cuts a message before any SQL text and at the size limit.
fn sanitize(message: &str) -> String {
    let statements = STATEMENT_MARKERS.iter().filter_map(|it| message.find(it));
    let end = statements.fold(message.floor_char_boundary(MESSAGE_BYTES_MAX), usize::min);
    let kept = message[..end].replace(char::is_control, " ");
    let ellipsis = if end < message.len() { "…" } else { "" };
    format!("{}{ellipsis}", kept.trim_end_matches(['.', ';', ' ']))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the severity, the number and the message of each line.
    fn summary(lines: &[(&str, u32, &str)]) -> Option<String> {
        let mut errors = Errors::default();
        for (severity, number, message) in lines {
            errors.add_line(&format!(
                "2026-11-30T16:26:12Z 0 [{severity}] [MY-{number:06}] [Server] {message}"
            ));
        }
        errors.summary()
    }

    const ABORTING: (&str, u32, &str) = ("ERROR", 10119, "Aborting");

    #[test]
    fn parses_only_the_traditional_format() {
        let expected = Line {
            time: "2026-11-30T16:26:12Z",
            thread: "0",
            severity: "ERROR",
            code: "MY-010119",
            subsystem: "Server",
            message: "Aborting [now] x",
        };
        let text = "2026-11-30T16:26:12Z 0 [ERROR] [MY-010119] [Server] Aborting [now] x";
        assert_eq!(Line::parse(text), Some(expected));
        assert_eq!(Line::parse("mysqld: Can't open file"), None);
        assert_eq!(Line::parse(""), None);
    }

    #[test]
    fn consequences_do_not_hide_the_cause() {
        let lines = [
            ("ERROR", 1, "Cause."),
            ("ERROR", 13236, "Unusable."),
            ABORTING,
        ];
        assert_eq!(summary(&lines).unwrap(), "MY-000001 Cause");
        let lines = [("Warning", 1, "Cause"), ABORTING, ("Warning", 2, "Later")];
        assert_eq!(
            summary(&lines).unwrap(),
            "MY-010119 Aborting, after the warning MY-000001 Cause"
        );
    }

    #[test]
    fn many_other_errors_do_not_hide_the_cause() {
        let others = |number| ["a", "b", "c", "d", "e", "f"].map(|it| ("ERROR", number, it));
        let lines = [&others(1)[..], &[("ERROR", 2, "Cause")], &others(3)].concat();
        assert_eq!(
            summary(&lines).unwrap(),
            "MY-000001 a; then MY-000002 Cause; then MY-000003 a; then MY-000003 e; then MY-000003 f"
        );
    }

    #[test]
    fn errors_of_a_successful_startup_do_not_explain_an_exit() {
        let lines = [("ERROR", 1, "Harmless"), ("System", 10931, "ready")];
        assert_eq!(summary(&lines), None);
    }

    #[test]
    fn statements_are_not_quoted() {
        for message in [
            "Bad near 'secret'",
            "Bad IDENTIFIED BY 'secret'",
            "Bad. Query: 'secret'",
        ] {
            assert_eq!(
                summary(&[("ERROR", 61, message)]).unwrap(),
                "MY-000061 Bad…"
            );
        }
    }

    #[test]
    fn errors_outside_the_log_format_count() {
        for (log, expected) in [
            ("/usr/sbin/mysqld: no libaio", Some("no libaio")),
            ("mysqld: [ERROR] Bad group.", Some("Bad group")),
            ("mysqld: [Warning] Ignored.", None),
            (
                "UTC - mysqld got signal 11 ;\nQuery (7f): secret",
                Some("mysqld got signal 11"),
            ),
        ] {
            assert_eq!(Errors::from_log(log).summary().as_deref(), expected);
        }
    }
}
