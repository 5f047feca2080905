//! Collects the primary keys of updated and deleted rows. Every row image has them.

use std::{
    fmt::Write as _,
    fs::File,
    io::{self, BufWriter, Write},
};

/// A column type whose values can be turned into literals.
#[derive(Debug, Clone, Copy)]
pub(crate) enum KeyType {
    Signed,
    Unsigned,
    String,
}

impl KeyType {
    fn literal(self, value: &[u8]) -> String {
        let number = |sign: i128| {
            value
                .iter()
                .rfold(sign, |high, low| high << 8 | i128::from(*low))
        };
        match self {
            Self::Signed if value.last() >= Some(&0x80) => number(-1).to_string(),
            Self::Signed | Self::Unsigned => number(0).to_string(),
            Self::String => {
                let mut literal = "X'".to_owned();
                for byte in value {
                    let _infallible = write!(literal, "{byte:02x}");
                }
                literal + "'"
            }
        }
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct TableKeys {
    pub(crate) database: String,
    pub(crate) table: String,
    /// The position of each key column in the table, from 0.
    pub(crate) positions: Vec<usize>,
    /// The types of the leading key columns whose values are collected.
    pub(crate) prefix: Vec<KeyType>,
    /// An update gave a row another key.
    pub(crate) is_changed: bool,
    /// A row image lacked a key column, so the collected keys are incomplete.
    pub(crate) is_unknown: bool,
}

/// The value of each key column, if the row image has it.
pub(super) type Key = Vec<Option<Vec<u8>>>;

pub(crate) struct KeyCollector {
    pub(crate) tables: Vec<TableKeys>,
    /// Gets a line for each row: its table's index, a space, and the key's prefix as an SQL row.
    pub(crate) output: BufWriter<File>,
    pub(crate) result: io::Result<()>,
}

impl KeyCollector {
    pub(super) fn add(&mut self, index: usize, before: &Key, after: &Key) {
        let table = &mut self.tables[index];
        table.is_unknown |= before.contains(&None);
        table.is_changed |= after
            .iter()
            .zip(before)
            .any(|(new, old)| new.is_some() && new != old);
        if self.result.is_ok() && !table.is_unknown && !table.prefix.is_empty() {
            let values = table.prefix.iter().zip(before.iter().flatten());
            let literals: Vec<String> = values.map(|(kind, it)| kind.literal(it)).collect();
            self.result = writeln!(self.output, "{index} ({})", literals.join(","));
        }
    }
}
