//! Finds the relay log transactions that change only MEMORY tables. Such a transaction is never
//! compressed, and ends with a COMMIT statement where an InnoDB one has an Xid event (fact 31).

use std::{
    collections::BTreeSet,
    io::{BufReader, Read, Seek, SeekFrom},
    ops::ControlFlow,
};

use binlog::{GtidEvent, MAGIC, Query, kind, mapped_table};
use gtid::{Gtid, GtidSet};

use super::{BinlogError, QUERY_PREFIX, matches_keyword, next_event};

/// The scan ends after this many unapplied transactions of any kind.
const TRANSACTIONS_MAX: u32 = 10_000;

/// Pairs of schema and table name.
pub(crate) type TableNames = BTreeSet<(String, String)>;

#[derive(Debug)]
pub(crate) struct MemoryChangeScan<'a> {
    /// The complete transactions that change only MEMORY tables, in log order.
    pub(crate) found: Vec<Gtid>,
    tables: &'a TableNames,
    executed: &'a GtidSet,
    unapplied: u32,
    /// The open transaction, while all its events qualify.
    candidate: Option<Gtid>,
}

impl<'a> MemoryChangeScan<'a> {
    pub(crate) const fn new(tables: &'a TableNames, executed: &'a GtidSet) -> Self {
        Self {
            found: Vec::new(),
            tables,
            executed,
            unapplied: 0,
            candidate: None,
        }
    }

    /// Scans a file from the event at `offset`. Breaks if later files must not be scanned.
    pub(crate) fn scan(
        &mut self,
        mut file: impl Read + Seek,
        offset: u64,
    ) -> Result<ControlFlow<()>, BinlogError> {
        let length = file.seek(SeekFrom::End(0))?;
        let mut at = file.seek(SeekFrom::Start(offset.max(MAGIC.len() as u64)))?;
        let mut file = BufReader::new(file);
        while let Some(event) = next_event(&mut file, at, length)? {
            let body = event.read_body(&mut file, QUERY_PREFIX)?;
            if self.process_event(event.kind(), &body).is_break() {
                return Ok(ControlFlow::Break(()));
            }
            at = event.end();
        }
        Ok(ControlFlow::Continue(()))
    }

    fn process_event(&mut self, kind: u8, body: &[u8]) -> ControlFlow<()> {
        match kind {
            kind::GTID => {
                self.candidate = GtidEvent::parse(kind, body).map(|it| it.gtid);
                self.unapplied += u32::from(self.is_unapplied());
                if self.unapplied > TRANSACTIONS_MAX {
                    return ControlFlow::Break(());
                }
            }
            kind::QUERY => match Query::parse(body).unwrap_or_default().text {
                text if matches_keyword(text, b"BEGIN") => {}
                text if matches_keyword(text, b"COMMIT") => {
                    self.found.extend(self.candidate.take());
                }
                text if text.starts_with(b"XA ") || text.starts_with(b"SAVEPOINT ") => {
                    self.candidate = None;
                }
                // DDL may change which tables use the MEMORY engine.
                _ if self.is_unapplied() => return ControlFlow::Break(()),
                _ => self.candidate = None,
            },
            kind::TABLE_MAP if self.maps_memory_table(body) => {}
            kind::ROWS_QUERY | kind::WRITE_ROWS | kind::UPDATE_ROWS | kind::DELETE_ROWS => {}
            _ => self.candidate = None,
        }
        ControlFlow::Continue(())
    }

    fn maps_memory_table(&self, body: &[u8]) -> bool {
        let name = mapped_table(body).map(|(schema, table)| (schema.to_owned(), table.to_owned()));
        name.is_some_and(|name| self.tables.contains(&name))
    }

    fn is_unapplied(&self) -> bool {
        self.candidate
            .as_ref()
            .is_some_and(|gtid| !self.executed.contains_gtid(gtid))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::binlog::tests::{event, file, gtid, query};

    #[test]
    fn finds_only_complete_memory_transactions_before_ddl() {
        let change = |number, tables: &[u8], end: Vec<u8>| {
            let mut events = vec![gtid(number), query("BEGIN")];
            for table in tables {
                let body = [&[0; 8][..], &[1, b'd', 0, 1, *table, 0]].concat();
                events.push(event(kind::TABLE_MAP, 0, &body));
            }
            events.extend([event(kind::UPDATE_ROWS, 0, &[0; 9000]), end]);
            events.concat()
        };
        let events = [
            change(1, b"m", query("COMMIT")),
            change(2, b"mt", query("COMMIT")),
            change(3, b"m", event(kind::XID, 0, &[0; 12])),
            change(4, b"m", Vec::new()),
            change(5, b"m", query("COMMIT")),
            [gtid(6), query("ALTER TABLE m ENGINE=InnoDB")].concat(),
            change(7, b"m", query("COMMIT")),
        ];
        let tables = [("d".to_owned(), "m".to_owned())].into();
        let executed = GtidSet::default();
        let mut scan = MemoryChangeScan::new(&tables, &executed);
        let log = std::io::Cursor::new(file(true, &events));
        assert!(scan.scan(log, 0).unwrap().is_break());
        assert_eq!(
            scan.found.iter().map(Gtid::number).collect::<Vec<_>>(),
            [1, 5]
        );
    }
}
