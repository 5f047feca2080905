//! Generates DDL and DML from seeds, runs it and counts what succeeded.

use std::{collections::BTreeMap, fmt, fs, io, ops::RangeInclusive, path::Path};

use crate::{
    Client,
    grammar::{Expander, Grammar},
};

const GRAMMAR_FILES: [&str; 4] = ["types.txt", "session.txt", "tables.txt", "objects.txt"];
/// Variables of the grammar that are 0 or 1, depending on the server.
const FEATURES: [(&str, &str); 2] = [
    ("has_vector", "SELECT VERSION() NOT LIKE '8.%'"),
    ("has_partial_revokes", "SELECT @@partial_revokes"),
];
const SEEDS_VARIABLE: &str = "KATAZUKE_SEEDS";
/// Concurrent sessions interleave their transactions in the binary log.
const SESSIONS: usize = 4;
const SUCCESS_PERCENT_MIN: usize = 90;
/// The kind of the statements that only change the session. They do not count as successes.
const SESSION_KIND: &str = "session";

/// Returns the seeds in `KATAZUKE_SEEDS`, such as `7` or `100-149`, or else `default`.
pub fn seeds_from_environment(default: RangeInclusive<u64>) -> io::Result<RangeInclusive<u64>> {
    let Ok(text) = std::env::var(SEEDS_VARIABLE) else {
        return Ok(default);
    };
    let (first, last) = text.split_once('-').unwrap_or((&text, &text));
    match (first.trim().parse(), last.trim().parse()) {
        (Ok(first), Ok(last)) if first <= last => Ok(first..=last),
        _ => Err(io::Error::other(format!(
            "{SEEDS_VARIABLE}={text} is neither a number nor a range such as 1-50"
        ))),
    }
}

/// A part of each seed's statements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// Creates the state that the initial copy, such as a base backup, must contain.
    BeforeCopy,
    /// Everything else, which reaches the copy through the binary log.
    AfterCopy,
}

#[derive(Debug)]
struct Statement {
    phase: Phase,
    kind: String,
    sql: String,
}

/// The statements of several seeds. The databases and accounts of seed 7 start with `Seed7_`.
#[derive(Debug)]
pub struct Workload(Vec<(u64, Vec<Statement>)>);

impl Workload {
    /// Generates statements for the features that `server` has.
    pub fn generate(server: &Client, seeds: RangeInclusive<u64>) -> io::Result<Self> {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("grammar");
        let files = GRAMMAR_FILES.map(|name| fs::read_to_string(directory.join(name)));
        let grammar = Grammar::parse(&files.into_iter().collect::<io::Result<String>>()?)?;
        let mut features = Vec::new();
        for (variable, query) in FEATURES {
            features.push((variable, server.query(query)?.concat()));
        }
        let mut scripts = Vec::new();
        for seed in seeds {
            let mut expander = Expander::new(&grammar, seed);
            for (variable, value) in &features {
                expander.set(variable, value);
            }
            let mut statements = split(Phase::BeforeCopy, &expander.resolve("before_copy")?)?;
            statements.extend(split(Phase::AfterCopy, &expander.resolve("after_copy")?)?);
            scripts.push((seed, statements));
        }
        Ok(Self(scripts))
    }

    /// Runs one phase of all seeds, and adds the results to `report`.
    pub fn run(&self, server: &Client, phase: Phase, report: &mut Report) -> io::Result<()> {
        for batch in self.0.chunks(SESSIONS) {
            std::thread::scope(|scope| {
                let mut sessions = Vec::new();
                for (seed, statements) in batch {
                    let statements: Vec<_> =
                        statements.iter().filter(|it| it.phase == phase).collect();
                    let script = script(&statements);
                    sessions.push((seed, statements, scope.spawn(move || server.run(&script))));
                }
                for (seed, statements, session) in sessions {
                    let output = session.join().map_err(|_| io::Error::other("panic"))??;
                    report.add(*seed, &statements, &output.errors);
                }
                io::Result::Ok(())
            })?;
        }
        Ok(())
    }

    /// Writes a script for the `mysql` client for each seed, to reproduce a difference by hand.
    pub fn save(&self, directory: &Path) -> io::Result<()> {
        fs::create_dir_all(directory)?;
        for (seed, statements) in &self.0 {
            let script = script(&statements.iter().collect::<Vec<_>>());
            fs::write(directory.join(format!("seed{seed}.sql")), script)?;
        }
        Ok(())
    }
}

/// Splits `[kind] statement;; [kind] statement;;`.
fn split(phase: Phase, text: &str) -> io::Result<Vec<Statement>> {
    let parts = text.split(";;").map(str::trim).filter(|it| !it.is_empty());
    let parse = |part: &str| {
        let labelled = part.strip_prefix('[').and_then(|it| it.split_once("] "));
        let (kind, sql) = labelled.ok_or_else(|| io::Error::other(format!("no kind: {part}")))?;
        Ok(Statement {
            phase,
            kind: kind.to_owned(),
            sql: sql.to_owned(),
        })
    };
    parts.map(parse).collect()
}

/// The first statement is on line 2.
fn script(statements: &[&Statement]) -> String {
    let lines = statements.iter().flat_map(|it| [it.sql.as_str(), ";;\n"]);
    ["DELIMITER ;;\n"].into_iter().chain(lines).collect()
}

/// The results of generated statements. Some fail by design, for example on a duplicate key.
#[derive(Debug, Default)]
pub struct Report {
    successes: BTreeMap<String, usize>,
    /// The kind and description of each failure.
    failures: Vec<(String, String)>,
}

impl Report {
    fn add(&mut self, seed: u64, statements: &[&Statement], errors: &[(usize, String)]) {
        for (line, Statement { kind, sql, .. }) in (2..).zip(statements) {
            let successes = self.successes.entry(kind.clone()).or_default();
            match errors.iter().find(|error| error.0 == line) {
                None => *successes += 1,
                Some((_, message)) => {
                    let description = format!("seed {seed}: {message} in: {sql:.300}");
                    self.failures.push((kind.clone(), description));
                }
            }
        }
    }

    fn succeeded(&self) -> usize {
        let counted = self.successes.iter().filter(|it| it.0 != SESSION_KIND);
        counted.map(|it| it.1).sum()
    }

    /// Fails unless most statements succeeded, and at least one of each kind.
    pub fn check_coverage(&self) -> io::Result<()> {
        let is_enough =
            self.succeeded() * 100 > (self.succeeded() + self.failures.len()) * SUCCESS_PERCENT_MIN;
        let mut unexpected = self.failures.iter().filter(|(kind, _)| {
            !is_enough || kind == SESSION_KIND || self.successes.get(kind) == Some(&0)
        });
        let examples: Vec<_> = unexpected
            .by_ref()
            .take(20)
            .map(|it| format!("[{}] {}", it.0, it.1))
            .collect();
        if is_enough && examples.is_empty() {
            Ok(())
        } else {
            Err(io::Error::other(format!(
                "the workload is incomplete: {self}\n{}",
                examples.join("\n")
            )))
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let succeeded = self.succeeded();
        let failed = self.failures.len();
        let kinds = self.successes.len();
        write!(
            formatter,
            "{succeeded} statements of {kinds} kinds succeeded and {failed} failed"
        )
    }
}
