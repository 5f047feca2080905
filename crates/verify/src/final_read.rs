//! The final read: first the endpoint, then each instance once it has caught up, then the endpoint
//! again if an instance has extra rows. Every wait has a deadline, and timeouts are reported.

use std::collections::BTreeSet;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use tokio::time::{Instant, sleep, timeout};

use super::ask::{AskError, chain};
use super::check::Verdict;
use super::connect::{Endpoint, Session, Whom};
use super::read::{Reading, read};
use super::record::History;
use super::report::{Copy, Standing};
use super::tables::Tables;

const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(250);

/// Reads all servers. Returns the endpoint first, then the instances in the given order.
pub async fn read_everywhere(
    endpoint: &Endpoint,
    instances: &[Endpoint],
    history: &History,
    tables: &Tables,
    within: Duration,
) -> Vec<Copy> {
    let deadline = Instant::now() + within;
    let reading = until_all_is_there(endpoint, Whom::Writable, history, tables, deadline).await;
    let executed = reading.as_ref().ok().map(|it| it.executed.clone());
    let mut copies = vec![Copy {
        address: endpoint.address.to_string(),
        standing: Standing::Endpoint,
        reading,
        beyond: Ok(BTreeSet::new()),
    }];
    let deadline = Instant::now() + within;
    for instance in instances {
        let copy = read_instance(instance, history, (tables, executed.as_deref()), deadline);
        copies.push(copy.await);
    }
    let ask_again = || async {
        let reading = read_anew(endpoint, Whom::Writable, tables, deadline).await;
        reading.map(|it| it.ids).map_err(|error| chain(&error))
    };
    look_beyond(&mut copies, deadline, ask_again).await;
    copies
}

/// Finds rows that an instance has and the endpoint lacks. Polls the endpoint until the deadline,
/// because such a row may belong to a late commit.
async fn look_beyond<Fut>(copies: &mut [Copy], deadline: Instant, ask_again: impl Fn() -> Fut)
where
    Fut: Future<Output = Result<BTreeSet<u64>, String>>,
{
    let Some((first, instances)) = copies.split_first_mut() else {
        return;
    };
    let Ok(first) = &first.reading else { return };
    for copy in instances.iter_mut() {
        if let (Ok(reading), Standing::CaughtUp) = (&copy.reading, &copy.standing) {
            copy.beyond = Ok(reading.ids.difference(&first.ids).copied().collect());
        }
    }
    let has_more = |copy: &Copy| copy.beyond != Ok(BTreeSet::new());
    while instances.iter().any(has_more) {
        let is_last = Instant::now() >= deadline;
        let answer = ask_again().await;
        for copy in instances.iter_mut().filter(|copy| has_more(copy)) {
            match (&answer, &mut copy.beyond) {
                (Ok(there), Ok(beyond)) => beyond.retain(|id| !there.contains(id)),
                (Err(why), beyond) if is_last => *beyond = Err(why.clone()),
                (Ok(_) | Err(_), _) => {}
            }
        }
        if is_last {
            return;
        }
        sleep(LOOK_AGAIN_AFTER).await;
    }
}

async fn read_anew(
    endpoint: &Endpoint,
    whom: Whom,
    tables: &Tables,
    deadline: Instant,
) -> Result<Reading, AskError> {
    let session = connect(endpoint, whom, deadline).await?;
    read(endpoint, session, tables).await
}

/// Reads until no write is missing or the deadline passes. A new primary may still be applying its
/// relay log.
async fn until_all_is_there(
    endpoint: &Endpoint,
    whom: Whom,
    history: &History,
    tables: &Tables,
    deadline: Instant,
) -> Result<Reading, String> {
    loop {
        let reading = read_anew(endpoint, whom, tables, deadline).await;
        let is_whole = |reading: &Reading| Verdict::of(history, &reading.ids).lost.is_empty();
        if reading.as_ref().is_ok_and(is_whole) || Instant::now() >= deadline {
            return reading.map_err(|error| chain(&error));
        }
        sleep(LOOK_AGAIN_AFTER).await;
    }
}

/// Retries until the deadline, in case the server is restarting.
async fn connect(endpoint: &Endpoint, whom: Whom, deadline: Instant) -> Result<Session, AskError> {
    // Allow one attempt even if an earlier instance used up the time.
    let left = deadline.saturating_duration_since(Instant::now());
    let left = left.max(endpoint.patience.connect);
    endpoint.reach(whom, left).await
}

async fn read_instance(
    instance: &Endpoint,
    history: &History,
    (tables, executed): (&Tables, Option<&str>),
    deadline: Instant,
) -> Copy {
    let address = instance.address.to_string();
    let not_known = |why: &str| Standing::Behind(why.to_owned());
    let (standing, reading) = match executed {
        None | Some("") => {
            let reading = until_all_is_there(instance, Whom::Anybody, history, tables, deadline);
            let why = "the endpoint reported no GTID set to wait for";
            (not_known(why), reading.await)
        }
        Some(executed) => match connect(instance, Whom::Anybody, deadline).await {
            Err(error) => (not_known("connection failed"), Err(chain(&error))),
            Ok(mut session) => {
                let standing = catch_up(&mut session, executed, deadline).await;
                let reading = read(instance, session, tables).await;
                (standing, reading.map_err(|error| chain(&error)))
            }
        },
    };
    Copy {
        address,
        standing,
        reading,
        beyond: Ok(BTreeSet::new()),
    }
}

async fn catch_up(session: &mut Session, executed: &str, deadline: Instant) -> Standing {
    let left = deadline.saturating_duration_since(Instant::now()).as_secs();
    // A timeout of 0 would wait forever.
    let left = left.max(1);
    let question = "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?)";
    let waiting = session
        .connection
        .exec_first::<u8, _, _>(question, (executed, left));
    let behind = || Standing::Behind("timed out waiting for the endpoint's GTID set".to_owned());
    match timeout(Duration::from_secs(left + 1), waiting).await {
        Ok(Ok(Some(0))) => Standing::CaughtUp,
        Ok(Err(error)) => Standing::Behind(error.to_string()),
        Ok(Ok(_)) | Err(_) => behind(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(standing: Standing, ids: &[u64]) -> Copy {
        Copy {
            address: String::new(),
            standing,
            reading: Ok(Reading {
                server: String::new(),
                executed: String::new(),
                checksum: None,
                ids: ids.iter().copied().collect(),
                entries: Vec::new(),
            }),
            beyond: Ok(BTreeSet::new()),
        }
    }

    /// Returns the extra rows of a caught-up instance with rows 1 to 3, when the endpoint first has
    /// row 1 and then returns the given result.
    async fn beyond(answer: Result<&[u64], &str>) -> Result<BTreeSet<u64>, String> {
        let late = Standing::Behind("late".to_owned());
        let mut copies = [
            copy(Standing::Endpoint, &[1]),
            copy(late, &[1, 9]),
            copy(Standing::CaughtUp, &[1, 2, 3]),
        ];
        let ask_again = || async {
            let there = answer.map(|ids| ids.iter().copied().collect());
            there.map_err(str::to_owned)
        };
        let deadline = Instant::now() + Duration::from_secs(5);
        look_beyond(&mut copies, deadline, ask_again).await;
        let [_, behind, caught_up] = copies;
        assert_eq!(behind.beyond, Ok(BTreeSet::new()));
        caught_up.beyond
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_that_came_late_is_no_row_that_an_instance_alone_has() {
        assert_eq!(beyond(Ok(&[1, 2, 3])).await, Ok(BTreeSet::new()));
        assert_eq!(beyond(Ok(&[1, 3])).await, Ok([2].into()));
        assert_eq!(beyond(Err("timed out")).await, Err("timed out".to_owned()));
    }
}
