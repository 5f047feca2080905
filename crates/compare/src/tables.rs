//! Compares the definitions of a batch of tables, and the rows of the small ones, in four round
//! trips. The other tables are left to be read by key range.

use std::collections::BTreeSet;

use crate::definitions::Tables;
use crate::layout::Layout;
use crate::names::Batch;
use crate::report::Findings;
use crate::rows::{Checksums, Scan};
use crate::server::Error;
use crate::servers::Servers;
use crate::{Task, indexes, objects};

/// Returns the task that remains for each table.
pub(crate) async fn compare(
    servers: &mut Servers,
    batch: &Batch,
    findings: &mut Findings,
) -> Result<Vec<Task>, Error> {
    let index_aspect = servers.are_instances().then_some(indexes::ASPECT);
    let tables = Tables {
        batch,
        index_aspect,
    };
    let mut mismatches = servers.settle(&tables).await?;
    findings.unsettled += mismatches.unsettled;
    let mut layouts = Layout::read(&mut servers.source, batch).await?;
    let mut tasks = Vec::new();
    for name in batch.tables() {
        let object = name.object();
        let mut different = objects::take(&mut mismatches.different, &object);
        if let Some(values) = different.remove(&(object.clone(), indexes::ASPECT))
            && different.is_empty()
        {
            let found = indexes::describe(servers, &name, values.differing()).await?;
            findings.indexes.push(found);
        }
        let mut excluded = BTreeSet::new();
        for values in different.values() {
            excluded.extend(values.differing());
        }
        objects::record(servers, different, Some(&name), findings);
        let layout = layouts.remove(&name.table);
        tasks.push(
            match layout.filter(|_| excluded.len() < servers.replicas.len()) {
                None => Task::CountTable { rows: 0 },
                Some(layout) if layout.engine == "InnoDB" => {
                    Task::Rows(Box::new(Scan::new(layout, excluded)))
                }
                // Reading another engine's table would block its writers.
                Some(Layout { engine, .. }) => {
                    let has_no_lasting_rows =
                        matches!(engine.as_str(), "BLACKHOLE" | "FEDERATED" | "MEMORY");
                    let list = if has_no_lasting_rows {
                        &mut findings.notes
                    } else {
                        &mut findings.skipped
                    };
                    list.push(format!("rows of {object} (it uses {engine})"));
                    Task::CountTable { rows: 0 }
                }
            },
        );
    }
    // A batch that fails is divided. Only a scan can then adapt to a table with very large rows.
    if tasks.len() > 1 {
        finish_small_tables(servers, &mut tasks).await?;
    }
    Ok(tasks)
}

/// Replaces the scan of each table that is small and equal on all servers.
async fn finish_small_tables(servers: &mut Servers, tasks: &mut [Task]) -> Result<(), Error> {
    let mut queries = Vec::new();
    for (index, task) in tasks.iter().enumerate() {
        if let Task::Rows(scan) = task
            && scan.excluded.is_empty()
        {
            let layout = &scan.layout;
            queries.push(format!(
                "SELECT {index}, COUNT(*), IFNULL(SUM(h), 0), SUM(b) \
                 FROM (SELECT {} h, {} b FROM {} LIMIT {}) t",
                layout.row_hash(),
                layout.row_bytes(),
                layout.name.quoted(),
                layout.small_rows_max() + 1
            ));
        }
    }
    let reading = servers.read(&Checksums(queries)).await?;
    for (index, task) in (0..).zip(tasks) {
        let values = reading.values(&index);
        if let (Task::Rows(scan), Some(digest)) = (&*task, values.source) {
            servers.period_bytes += digest.bytes;
            if digest.rows <= scan.layout.small_rows_max() && values.differing().is_empty() {
                *task = Task::CountTable { rows: digest.rows };
            }
        }
    }
    Ok(())
}
