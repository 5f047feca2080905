//! Models a long statement on the primary, which keeps the server from becoming read-only.

use crate::mysqld::CommitOrigin;
use crate::world::Simulation;

#[derive(Debug, Clone, Copy)]
pub(crate) struct LongStatement {
    since: u64,
    until: u64,
    /// Its session was killed. It keeps its locks until the rollback ends.
    is_rolling_back: bool,
}

impl Simulation {
    pub(super) fn begin_long_statement(&mut self, time: u64) {
        let now = self.now;
        let primary = self.api.record.primary_ordinal();
        if let Some(id) = primary.and_then(|ordinal| self.process_of(ordinal))
            && let Some((server, _)) = self.server_and_data(id)
            && server.accepts_writes()
        {
            server.activity.statement.get_or_insert(LongStatement {
                since: now,
                until: now + time,
                is_rolling_back: false,
            });
        }
    }

    pub(super) fn finish_long_statement(&mut self, id: usize) {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let ended = server.activity.statement.take_if(|it| it.until <= now);
        let Some(statement) = ended.filter(|it| !it.is_rolling_back && !server.offline) else {
            return;
        };
        let tx = server.write(data, CommitOrigin::Client);
        if let Some(workload) = &mut self.workload {
            workload
                .apply_ms
                .insert(tx, statement.until - statement.since);
        }
        self.counters.increment("long statements committed");
        self.trace(|| format!("the long statement commits as transaction {}", tx.1));
        self.finish_client_write(id, tx);
    }

    /// Kills the statement's session. One that is committing is a waiting commit, and is left alone.
    pub(crate) fn end_long_statement(&mut self, id: usize) {
        let now = self.now;
        if let Some(statement) = self.activity(id).and_then(|it| it.statement.as_mut())
            && !statement.is_rolling_back
        {
            statement.is_rolling_back = true;
            statement.until = now + (now - statement.since) / 2;
            self.counters.increment("blocking sessions ended");
        }
    }
}
