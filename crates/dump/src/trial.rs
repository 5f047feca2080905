//! Has the server test the dump's definitions without writing to any database or the binary log.
//!
//! Tables are created as temporary tables, which reveals limits such as the key length and the row
//! size. Other definitions are only parsed.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::io;

use data_encoding::HEXLOWER;

use crate::{Account, Client, Report, run_statements};

pub(crate) const TRIAL_TABLE: &str = "import_trial";

/// The errors that do not depend on missing objects: syntax, character set and collation.
const PARSER_ERRORS: [&str; 3] = ["1064", "1115", "1273"];

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum TrialMode {
    Execute,
    Parse,
}

struct Entry {
    dump_line: usize,
    subject: String,
    mode: TrialMode,
}

/// A script with one line per entry, so that the client's errors identify the entry.
#[derive(Default)]
pub(crate) struct Trial {
    script: String,
    entries: Vec<Entry>,
}

impl Trial {
    pub(crate) fn add(
        &mut self,
        dump_line: usize,
        subject: &str,
        mode: TrialMode,
        statement: &[u8],
    ) {
        self.script.push_str("SET @import_trial = X'");
        HEXLOWER.encode_append(statement, &mut self.script);
        // A failed PREPARE deallocates the previous statement, so EXECUTE cannot run that one.
        self.script.push_str("'; PREPARE trial FROM @import_trial;");
        if mode == TrialMode::Execute {
            let _ = write!(
                self.script,
                "EXECUTE trial; DROP TEMPORARY TABLE IF EXISTS {TRIAL_TABLE};"
            );
        }
        self.script.push('\n');
        let subject = subject.to_owned();
        self.entries.push(Entry {
            dump_line,
            subject,
            mode,
        });
    }

    /// Adds the first error of each entry to the report.
    pub(crate) async fn run(&self, client: &impl Client, report: &mut Report) -> io::Result<()> {
        // The parser needs a default database, and the destination may not exist yet.
        let arguments = ["--force", "--database=sys"];
        let output =
            run_statements(client, Account::Administrator, &arguments, &self.script).await?;
        let mut reported = BTreeSet::new();
        for (index, code, message) in output.stderr.lines().filter_map(parse_error) {
            if let Some(entry) = self.entries.get(index)
                && (entry.mode == TrialMode::Execute || PARSER_ERRORS.contains(&code))
                && reported.insert(index)
            {
                let message = format!(
                    "MySQL rejects {} with error {code}: {message}",
                    entry.subject
                );
                report.add_obstacle(entry.dump_line, &message);
            }
        }
        Ok(())
    }
}

/// Parses `ERROR 1064 (42000) at line 3: message` into the entry index, code and message.
fn parse_error(line: &str) -> Option<(usize, &str, &str)> {
    let (code, rest) = line.strip_prefix("ERROR ")?.split_once(' ')?;
    let (number, message) = rest.split_once("at line ")?.1.split_once(": ")?;
    Some((number.parse::<usize>().ok()?.checked_sub(1)?, code, message))
}
