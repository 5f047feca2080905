//! The final read: first the endpoint, then each instance once it has caught up, then the endpoint
//! again if an instance has extra rows. Every wait has a deadline, and timeouts are reported.

use std::collections::BTreeSet;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use tokio::time::{Instant, sleep, timeout};

use super::check::DurabilityCheck;
use super::connect::{MysqlEndpoint, MysqlSession, ServerRequirement};
use super::history::WriteHistory;
use super::read::{TableSnapshot, read_tables};
use super::report::{CatchUpState, ServerReadResult};
use super::request::{MysqlRequestError, format_error_chain};
use super::tables::WorkloadTables;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Reads all servers. Returns the endpoint first, then the instances in the given order.
pub async fn read_all_servers(
    endpoint: &MysqlEndpoint,
    instances: &[MysqlEndpoint],
    history: &WriteHistory,
    tables: &WorkloadTables,
    time_limit: Duration,
) -> Vec<ServerReadResult> {
    let deadline = Instant::now() + time_limit;
    let writable = ServerRequirement::Writable;
    let reading = read_until_complete(endpoint, writable, history, tables, deadline).await;
    let executed = reading.as_ref().ok().map(|it| it.executed.clone());
    let mut read_results = vec![ServerReadResult {
        address: endpoint.address.to_string(),
        catch_up_state: CatchUpState::Endpoint,
        snapshot: reading,
        extra_writes: Ok(BTreeSet::new()),
    }];
    let deadline = Instant::now() + time_limit;
    for instance in instances {
        let read_result = read_instance(instance, history, tables, executed.as_deref(), deadline);
        read_results.push(read_result.await);
    }
    let reread_endpoint = || async {
        reconnect_and_read(endpoint, writable, tables, deadline)
            .await
            .map(|snapshot| snapshot.ids)
            .map_err(|error| format_error_chain(&error))
    };
    find_extra_writes(&mut read_results, deadline, reread_endpoint).await;
    read_results
}

/// Finds rows that an instance has and the endpoint lacks. Polls the endpoint until the deadline,
/// because such a row may belong to a late commit.
async fn find_extra_writes<Fut>(
    read_results: &mut [ServerReadResult],
    deadline: Instant,
    reread_endpoint: impl Fn() -> Fut,
) where
    Fut: Future<Output = Result<BTreeSet<u64>, String>>,
{
    let Some((first, instances)) = read_results.split_first_mut() else {
        return;
    };
    let Ok(first) = &first.snapshot else { return };
    for read_result in instances.iter_mut() {
        if let (Ok(snapshot), CatchUpState::CaughtUp) =
            (&read_result.snapshot, &read_result.catch_up_state)
        {
            read_result.extra_writes = Ok(snapshot.ids.difference(&first.ids).copied().collect());
        }
    }
    let has_extra_writes =
        |read_result: &ServerReadResult| read_result.extra_writes != Ok(BTreeSet::new());
    while instances.iter().any(has_extra_writes) {
        let is_last = Instant::now() >= deadline;
        let response = reread_endpoint().await;
        for read_result in instances
            .iter_mut()
            .filter(|read_result| has_extra_writes(read_result))
        {
            match (&response, &mut read_result.extra_writes) {
                (Ok(present), Ok(extra_writes)) => extra_writes.retain(|id| !present.contains(id)),
                (Err(reason), extra_writes) if is_last => *extra_writes = Err(reason.clone()),
                (Ok(_) | Err(_), _) => {}
            }
        }
        if is_last {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn reconnect_and_read(
    endpoint: &MysqlEndpoint,
    requirement: ServerRequirement,
    tables: &WorkloadTables,
    deadline: Instant,
) -> Result<TableSnapshot, MysqlRequestError> {
    let session = connect_before_deadline(endpoint, requirement, deadline).await?;
    read_tables(endpoint, session, tables).await
}

/// Reads until no write is missing or the deadline passes. A new primary may still be applying its
/// relay log.
async fn read_until_complete(
    endpoint: &MysqlEndpoint,
    requirement: ServerRequirement,
    history: &WriteHistory,
    tables: &WorkloadTables,
    deadline: Instant,
) -> Result<TableSnapshot, String> {
    loop {
        let snapshot = reconnect_and_read(endpoint, requirement, tables, deadline).await;
        let is_complete = |snapshot: &TableSnapshot| {
            DurabilityCheck::compare(history, &snapshot.ids)
                .lost
                .is_empty()
        };
        if snapshot.as_ref().is_ok_and(is_complete) || Instant::now() >= deadline {
            return snapshot.map_err(|error| format_error_chain(&error));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Retries until the deadline, in case the server is restarting.
async fn connect_before_deadline(
    endpoint: &MysqlEndpoint,
    requirement: ServerRequirement,
    deadline: Instant,
) -> Result<MysqlSession, MysqlRequestError> {
    // Allow one attempt even if an earlier instance used up the time.
    let remaining = deadline
        .saturating_duration_since(Instant::now())
        .max(endpoint.timeouts.connect);
    endpoint.connect_with_retry(requirement, remaining).await
}

async fn read_instance(
    instance: &MysqlEndpoint,
    history: &WriteHistory,
    tables: &WorkloadTables,
    executed: Option<&str>,
    deadline: Instant,
) -> ServerReadResult {
    let address = instance.address.to_string();
    let behind = |reason: &str| CatchUpState::Behind(reason.to_owned());
    let (catch_up_state, snapshot) = match executed {
        None | Some("") => {
            let snapshot =
                read_until_complete(instance, ServerRequirement::Any, history, tables, deadline);
            let reason = "the endpoint reported no GTID set to wait for";
            (behind(reason), snapshot.await)
        }
        Some(executed) => {
            match connect_before_deadline(instance, ServerRequirement::Any, deadline).await {
                Err(error) => (behind("connection failed"), Err(format_error_chain(&error))),
                Ok(mut session) => {
                    let catch_up_state = wait_for_gtid_set(&mut session, executed, deadline).await;
                    let snapshot = read_tables(instance, session, tables).await;
                    (
                        catch_up_state,
                        snapshot.map_err(|error| format_error_chain(&error)),
                    )
                }
            }
        }
    };
    ServerReadResult {
        address,
        catch_up_state,
        snapshot,
        extra_writes: Ok(BTreeSet::new()),
    }
}

async fn wait_for_gtid_set(
    session: &mut MysqlSession,
    executed: &str,
    deadline: Instant,
) -> CatchUpState {
    let remaining = deadline.saturating_duration_since(Instant::now()).as_secs();
    // A timeout of 0 would wait forever.
    let remaining = remaining.max(1);
    let query = "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?)";
    let waiting = session
        .connection
        .exec_first::<u8, _, _>(query, (executed, remaining));
    match timeout(Duration::from_secs(remaining + 1), waiting).await {
        Ok(Ok(Some(0))) => CatchUpState::CaughtUp,
        Ok(Err(error)) => CatchUpState::Behind(error.to_string()),
        Ok(Ok(_)) | Err(_) => {
            CatchUpState::Behind("timed out waiting for the endpoint's GTID set".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server_with_rows(catch_up_state: CatchUpState, ids: &[u64]) -> ServerReadResult {
        ServerReadResult {
            address: String::new(),
            catch_up_state,
            snapshot: Ok(TableSnapshot {
                server: String::new(),
                executed: String::new(),
                checksum: None,
                ids: ids.iter().copied().collect(),
                entries: Vec::new(),
            }),
            extra_writes: Ok(BTreeSet::new()),
        }
    }

    /// Returns the extra rows of a caught-up instance with rows 1 to 3, when the endpoint first has
    /// row 1 and then returns the given result.
    async fn extra_writes_after_reread(
        response: Result<&[u64], &str>,
    ) -> Result<BTreeSet<u64>, String> {
        let late = CatchUpState::Behind("late".to_owned());
        let mut read_results = [
            server_with_rows(CatchUpState::Endpoint, &[1]),
            server_with_rows(late, &[1, 9]),
            server_with_rows(CatchUpState::CaughtUp, &[1, 2, 3]),
        ];
        let reread_endpoint = || async {
            response
                .map(|ids| ids.iter().copied().collect())
                .map_err(str::to_owned)
        };
        let deadline = Instant::now() + Duration::from_secs(5);
        find_extra_writes(&mut read_results, deadline, reread_endpoint).await;
        let [_, behind, caught_up] = read_results;
        assert_eq!(behind.extra_writes, Ok(BTreeSet::new()));
        caught_up.extra_writes
    }

    #[tokio::test(start_paused = true)]
    async fn late_commit_is_not_an_extra_write() {
        assert_eq!(
            extra_writes_after_reread(Ok(&[1, 2, 3])).await,
            Ok(BTreeSet::new())
        );
        assert_eq!(extra_writes_after_reread(Ok(&[1, 3])).await, Ok([2].into()));
        assert_eq!(
            extra_writes_after_reread(Err("timed out")).await,
            Err("timed out".to_owned())
        );
    }
}
