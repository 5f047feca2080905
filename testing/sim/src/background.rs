//! Models background activity: mysqld startup, agent polling, replication threads and semi-sync
//! acknowledgements.

use katazuke_core::observed::{Mysqld as ObservedMysqld, ReceiverState, Warmup};
use katazuke_core::record::{DurabilityLevel, Ordinal};

use crate::disk::insert_gtid;
use crate::event::Event;
use crate::mysqld::{self, CommitOrigin, Mysqld, Process, Server, SourceConnection};
use crate::world::{NetworkEndpoint, Simulation};

/// `replica_net_timeout`, after which a receiver closes a silent connection.
const NET_TIMEOUT_MS: u64 = 8_000;

impl Simulation {
    pub(crate) fn finish_startup(&mut self, id: usize, run: u64) {
        let Some(process) = self.process(id) else {
            return;
        };
        let starts = matches!(process.mysqld, Mysqld::Starting { run: other } if other == run);
        if !starts || self.apply_startup_failure(id) {
            return;
        }
        self.mark_mysqld_running(id, run);
        self.check_exclusive_volume(id);
        let is_rolling_back = self
            .volume_of(id)
            .is_some_and(|volume| volume.rollback.is_some());
        let answers = if is_rolling_back {
            self.random_between(5, 500)
        } else {
            10
        };
        self.schedule(
            answers,
            Event::Poll {
                process: id,
                run,
                stage: 0,
            },
        );
    }

    /// Brings mysqld up without starting the agent's polling.
    pub(crate) fn mark_mysqld_running(&mut self, id: usize, run: u64) {
        let now = self.now;
        let needs_new_uuid = self.data_of(id).is_some_and(|data| data.needs_new_uuid);
        let fresh = needs_new_uuid.then(|| self.fresh_uuid());
        let level = self
            .volume_of(id)
            .map_or(DurabilityLevel::Fsynced, |volume| {
                volume.persisted.acknowledge
            });
        let Some(data) = self
            .volume_of_mut(id)
            .and_then(crate::disk::Volume::data_mut)
        else {
            return;
        };
        data.uuid = fresh.unwrap_or(data.uuid);
        data.needs_new_uuid = false;
        let mut server = Server::boot(run, data, now, level);
        server.activity.warmup = Some(Warmup::Pending);
        if let Some(volume) = self.volume_of(id) {
            server.peers.clone_from(&volume.persisted.peers);
        }
        if let Some(process) = self.process_mut(id) {
            let ordinal = process.ordinal;
            process.mysqld = Mysqld::Running(Box::new(server));
            process.reported = Process::gated_state();
            process.answered = now;
            process.poll_in_progress = None;
            self.trace(|| format!("mysqld of shop-{ordinal} started"));
        }
        self.schedule(20, Event::Replicate { process: id, run });
    }

    /// Runs one of the three poll stages. Polling blocks while mysqld is suspended.
    pub(crate) fn poll(&mut self, id: usize, run: u64, stage: u8) {
        if self.running_server(id, run).is_none() || !self.verify_rollback(id) {
            return;
        }
        if self.is_suspended(id) {
            self.schedule(
                50,
                Event::Poll {
                    process: id,
                    run,
                    stage,
                },
            );
            return;
        }
        let next = match stage {
            0 => (self.random_between(1, 12), 1),
            1 => (self.random_between(1, 12), 2),
            _ => (self.random_between(100, 170), 0),
        };
        self.run_poll_stage(id, stage);
        self.schedule(
            next.0,
            Event::Poll {
                process: id,
                run,
                stage: next.1,
            },
        );
    }

    fn run_poll_stage(&mut self, id: usize, stage: u8) {
        if stage == 0 {
            self.notice_skipped_acks(id);
        }
        let now = self.now;
        let Some(process) = self.process_mut(id) else {
            return;
        };
        let applied_version = process.applied_version;
        let poll_in_progress = process.poll_in_progress.take();
        if stage == 0 {
            process.round += 1;
        }
        let round = process.round;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let poll_in_progress = match (stage, poll_in_progress) {
            (0, _) => Some((
                round,
                mysqld::query_variables(server, data, applied_version),
            )),
            (1, Some((round, mut state))) => {
                mysqld::query_replica_status(&mut state, server, data);
                Some((round, state))
            }
            (_, Some((round, mut state))) => {
                mysqld::query_binlog(&mut state, server, data);
                Some((round, state))
            }
            (_, None) => None,
        };
        let Some(process) = self.process_mut(id) else {
            return;
        };
        process.answered = now;
        match (stage, poll_in_progress) {
            (2, Some((round, state))) if round > process.published => {
                process.published = round;
                process.reported = ObservedMysqld::Running(state);
            }
            (2, _) => {}
            (_, poll_in_progress) => process.poll_in_progress = poll_in_progress,
        }
        if stage == 2 {
            self.disable_former_source_semi_sync(id);
            self.unblock_waiting_commits(id);
        }
    }

    /// Advances the receiver and the applier by one step.
    pub(crate) fn replicate(&mut self, id: usize, run: u64) {
        if self.running_server(id, run).is_none() {
            return;
        }
        let follows = self.data_of(id).is_some_and(|data| data.source.is_some());
        let next = if follows {
            self.random_between(15, 90)
        } else {
            150
        };
        self.schedule(next, Event::Replicate { process: id, run });
        if self.is_suspended(id) {
            return;
        }
        self.advance_activity(id);
        self.connect(id);
        self.receive(id);
        let now = self.now;
        let count = self.rng.usize(1..8);
        let server = self.running_server(id, run);
        if server.is_some_and(|server| server.applier && server.stalled_until <= now) {
            let count = self.applicable_count(id, count);
            let count = self.apply_to_rows(id, count);
            if let Some((server, data)) = self.server_and_data(id).filter(|_| count > 0) {
                server.apply(data, count);
            }
            self.release(id);
        }
        self.update_lag(id);
    }

    /// Whether an instance's replication account is unlocked on a server.
    pub(crate) fn is_account_unlocked(&self, at: usize, ordinal: Ordinal) -> bool {
        let server = self.process(at).and_then(Process::server);
        server.is_some_and(|server| server.peers.contains(&ordinal))
    }

    /// Connects a receiver to the server that its source's host name currently resolves to.
    pub(crate) fn connect(&mut self, id: usize) {
        let Some((ordinal, server)) = self
            .process(id)
            .and_then(|p| Some((p.ordinal, p.server()?)))
        else {
            return;
        };
        if server.receiver != ReceiverState::Connecting {
            return;
        }
        let acknowledges = server.acks_on;
        let Some(source) = self.data_of(id).and_then(|data| data.source) else {
            return;
        };
        let Some(at) = self.process_of(source.ordinal).filter(|at| *at != id) else {
            return;
        };
        let here = NetworkEndpoint::Instance(ordinal);
        let there = NetworkEndpoint::Instance(source.ordinal);
        if !self.is_reachable(here, there)
            || !self.is_reachable(there, here)
            || self.is_suspended(at)
            || !self.is_account_unlocked(at, ordinal)
        {
            return;
        }
        let Some(run) = self
            .process(at)
            .and_then(Process::server)
            .map(|server| server.run)
        else {
            return;
        };
        let Some((uuid, gone)) = self.data_of(at).map(|data| (data.uuid, data.unsendable())) else {
            return;
        };
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let lacks = gone.subtract(&server.received(data));
        if !lacks.is_empty() {
            server.stop_receiver();
            let lacks = Simulation::format_gtids(&lacks);
            server.receiver_error = Some(format!("13114 the source has purged {lacks}"));
            self.counters.increment("purged at the source");
            return;
        }
        server.last_received_at = now;
        if let Some(source) = &mut data.source {
            if source.uuid != Some(uuid) {
                server.position = katazuke_core::observed::BinlogCoordinates::default();
            }
            source.uuid = Some(uuid);
        }
        if uuid != source.wanted && now - source.ordered < 1_500 {
            server.stop_receiver();
            return;
        }
        server.receiver = ReceiverState::Yes;
        server.acks_active = acknowledges;
        server.connection = Some(SourceConnection {
            process: at,
            run,
            acknowledges,
            next: 0,
        });
    }

    /// Returns the source connection if it can deliver data, and closes a dead one.
    fn live_connection(&mut self, id: usize) -> Option<SourceConnection> {
        let server = self.process(id)?.server()?;
        let ordinal = self.process(id)?.ordinal;
        let connection = server.connection.clone()?;
        let last_received_at = server.last_received_at;
        let source = self.processes.get(connection.process)?.ordinal;
        // A locked account's dump thread is killed (fact 22).
        let alive = self
            .running_server(connection.process, connection.run)
            .is_some()
            && self.is_account_unlocked(connection.process, ordinal);
        let arrives = self.is_reachable(
            NetworkEndpoint::Instance(source),
            NetworkEndpoint::Instance(ordinal),
        );
        let silent = !arrives || self.is_suspended(connection.process);
        if (silent && self.now - last_received_at > NET_TIMEOUT_MS) || (!silent && !alive) {
            self.disconnect_from_source(id);
        }
        (alive && !silent).then_some(connection)
    }

    fn receive(&mut self, id: usize) {
        let Some(connection) = self.live_connection(id).filter(|_| !self.is_disk_full(id)) else {
            return;
        };
        let count = match self.rng.u32(0..10) {
            0 => 0,
            1..4 => 1,
            _ => 50,
        };
        let count = self.receivable_count(id, &connection, count);
        let Some(log) = self.data_of(connection.process) else {
            return;
        };
        let batch: Vec<_> = log
            .log
            .iter()
            .skip(connection.next)
            .take(count)
            .copied()
            .collect();
        let next = connection.next + batch.len();
        let position = if next == log.log.len() {
            log.end_position()
        } else {
            log.position_after(next)
        };
        let now = self.now;
        let mut sent = None;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let synced = server.fsyncs;
        server.last_received_at = now;
        for (index, tx) in (connection.next..).zip(batch) {
            if !crate::disk::contains_gtid(&server.retrieved, tx)
                && !crate::disk::contains_gtid(&data.logged, tx)
            {
                server.receive(data, tx, synced);
                sent = Some(index + 1);
            }
        }
        if count > 0 {
            server.position = position;
        }
        if let Some(connection) = &mut server.connection {
            connection.next = next;
        }
        if let Some(upto) = sent {
            self.acknowledge(id, &connection, upto);
        }
        if !synced {
            self.write_back_page_cache(id);
        }
    }

    fn acknowledge(&mut self, id: usize, connection: &SourceConnection, upto: usize) {
        let Some(from) = self.process(id).map(|process| process.ordinal) else {
            return;
        };
        let Some(source) = self.processes.get(connection.process) else {
            return;
        };
        let linked = self.is_reachable(
            NetworkEndpoint::Instance(from),
            NetworkEndpoint::Instance(source.ordinal),
        );
        if connection.acknowledges && linked {
            let delay = self.random_between(1, 30);
            let process = connection.process;
            let run = connection.run;
            let ack = Event::Ack {
                process,
                run,
                from,
                upto,
            };
            self.schedule(delay, ack);
        }
    }

    /// The kernel occasionally flushes the page cache.
    fn write_back_page_cache(&mut self, id: usize) {
        if self.rng.u32(0..200) > 0 {
            return;
        }
        if let Some((_, data)) = self.server_and_data(id) {
            for relayed in &mut data.relay {
                relayed.synced = true;
            }
        }
    }

    fn disconnect_from_source(&mut self, id: usize) {
        if let Some((server, _)) = self.server_and_data(id) {
            server.connection = None;
            server.receiver = ReceiverState::Connecting;
        }
    }

    pub(crate) fn receive_ack(&mut self, id: usize, run: u64, from: Ordinal, upto: usize) {
        if self.running_server(id, run).is_none() {
            return;
        }
        let Some(source) = self.process(id).map(|process| process.ordinal) else {
            return;
        };
        if !self.is_reachable(
            NetworkEndpoint::Instance(from),
            NetworkEndpoint::Instance(source),
        ) {
            return;
        }
        // Discard events from a killed dump thread.
        if !self.is_account_unlocked(id, from) {
            return;
        }
        self.check_ack_sender(id, from, upto);
        if let Some((server, _)) = self.server_and_data(id) {
            for waiting in &mut server.waiting {
                if waiting.index <= upto {
                    waiting.acks.insert(from);
                }
            }
        }
        if !self.is_suspended(id) {
            self.release(id);
        }
    }

    /// Completes the commits that have enough acknowledgements.
    pub(crate) fn release(&mut self, id: usize) {
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let uuid = data.uuid;
        let k = server.k.unwrap_or(0) as usize;
        let is_overridden = server.semi_sync_overridden;
        let released = server.release();
        if released.is_empty() {
            return;
        }
        for waiting in &released {
            if waiting.writer == CommitOrigin::Account
                && let Some((server, _)) = self.server_and_data(id)
            {
                server.app_ready = true;
            }
        }
        for waiting in released {
            if waiting.writer == CommitOrigin::Client {
                self.end_write_gap();
            }
            let proved = waiting.acks.len() >= k && k > 0;
            match waiting.writer {
                CommitOrigin::Client | CommitOrigin::Account | CommitOrigin::Nudge => {
                    self.check_commit(id, uuid, waiting.tx, proved);
                    if is_overridden {
                        self.record_unprevented(waiting.tx);
                    }
                }
                // No client waits for these on this server.
                CommitOrigin::Applier | CommitOrigin::Empty => {}
            }
        }
    }

    /// Records a successful commit. `proved` means that k replicas acknowledged it.
    pub(crate) fn record_commit(&mut self, tx: crate::disk::TransactionId, proved: bool) {
        if proved {
            self.counters.increment("acknowledged writes");
            insert_gtid(&mut self.acknowledged, tx);
        } else {
            self.counters.increment("commits without acknowledgement");
            insert_gtid(&mut self.unacknowledged_commits, tx);
        }
    }
}
