//! Produces the mysql client's input. Statements keep their line numbers where possible, so that
//! the client's errors refer to the dump.

use std::io::{self, BufRead};

use crate::Target;
use crate::adapt::Adapter;
use crate::reader::Statement;

/// The result of the last statement of every script.
pub(crate) const COMPLETION_MARKER: &str = "completed";

pub(crate) struct Script<'a, R> {
    /// `None` once the script has ended.
    adapter: Option<Adapter<'a, R>>,
    prologue: Vec<u8>,
    line: usize,
    delimiter: Vec<u8>,
    /// Why the script ended early.
    pub error: Option<io::Error>,
}

impl<'a, R: BufRead> Script<'a, R> {
    pub(crate) fn new(target: &'a Target, dump: R) -> Self {
        let database = syntax::quote::identifier(&target.default_database());
        // Before 8.4, a foreign key could refer to any index.
        let prologue = format!(
            "SET restrict_fk_on_non_standard_key = 0; \
             CREATE DATABASE IF NOT EXISTS {database}; USE {database};"
        );
        Self {
            adapter: Some(Adapter::new(target, dump)),
            prologue: prologue.into_bytes(),
            line: 1,
            delimiter: b";".to_vec(),
            error: None,
        }
    }

    fn render(&mut self, statement: Statement) -> Vec<u8> {
        let mut chunk = std::mem::take(&mut self.prologue);
        if statement.delimiter != self.delimiter {
            self.delimiter = statement.delimiter;
            chunk.extend([b"\nDELIMITER ", self.delimiter.as_slice(), b"\n"].concat());
            self.line += 2;
        }
        let padding = statement
            .line
            .saturating_sub(self.line)
            .max(usize::from(!chunk.ends_with(b"\n")));
        chunk.extend(std::iter::repeat_n(b'\n', padding));
        self.line += padding + statement.text.split(|byte| *byte == b'\n').count() - 1;
        chunk.extend(statement.text);
        chunk.extend(&self.delimiter);
        chunk
    }
}

impl<R: BufRead> Iterator for Script<'_, R> {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut adapter = self.adapter.take()?;
        let statement = adapter.next_statement();
        // The file may have changed since it was checked.
        let statement = match adapter.report.obstacles().pop() {
            Some(obstacle) => Err(io::Error::other(obstacle)),
            None => statement,
        };
        match statement {
            Ok(Some(statement)) => {
                self.adapter = Some(adapter);
                Some(self.render(statement))
            }
            Ok(None) => {
                Some(format!("\nDELIMITER ;\nCOMMIT; SELECT '{COMPLETION_MARKER}';\n").into_bytes())
            }
            Err(error) => {
                self.error = Some(error);
                None
            }
        }
    }
}
