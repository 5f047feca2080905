//! Leader election against a slow or failing API server, in virtual time.

#![allow(clippy::unwrap_used, reason = "a failed setup fails the test")]

use std::time::Duration;

use fake_api::crash::CrashInjector;
use fake_api::fault::Fault;
use fake_api::{ApiConnection, FakeApi};
use leader::{LeaderElector, LeaderTerm};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

const SLOW: Fault = Fault::Delay(Duration::from_millis(2100));

fn elector(api: &FakeApi, identity: &str) -> (LeaderElector, CrashInjector) {
    let calls = CrashInjector::default();
    let connection = ApiConnection {
        api: api.clone(),
        server: 0,
        crash_injector: calls.clone(),
    };
    let client = kube::Client::new(connection, "ops");
    let elector = LeaderElector::new(client, "ops", "operator", identity.to_owned());
    (elector, calls)
}

async fn acquire(elector: &mut LeaderElector) -> LeaderTerm {
    let stop = CancellationToken::new();
    let acquired = timeout(Duration::from_mins(1), elector.acquire(&stop)).await;
    acquired.unwrap().unwrap()
}

/// Whether the term lasts for a minute of renewals.
async fn keeps_term(elector: &mut LeaderElector, term: &LeaderTerm) -> bool {
    let stop = CancellationToken::new();
    let renewal = timeout(Duration::from_mins(1), elector.keep_renewing(term, &stop));
    renewal.await.is_err() && term.check().is_ok()
}

#[tokio::test(start_paused = true)]
async fn one_failed_renewal_keeps_the_term() {
    for fault in [
        SLOW,
        Fault::Hang,
        Fault::LoseResponse,
        Fault::Disconnect,
        Fault::Reject(409),
        Fault::Reject(500),
    ] {
        let api = FakeApi::default();
        let (mut leader, _) = elector(&api, "a");
        let term = acquire(&mut leader).await;
        let mut once = Some(fault);
        api.set_faults(Some(Box::new(move |call| {
            once.take_if(|_| call.is_write())
        })));
        assert!(keeps_term(&mut leader, &term).await, "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn sustained_latency_allows_and_keeps_a_term() {
    let api = FakeApi::default();
    api.set_faults(Some(Box::new(|_| Some(SLOW))));
    let (mut leader, calls) = elector(&api, "a");
    let term = acquire(&mut leader).await;
    assert!(keeps_term(&mut leader, &term).await);
    let calls = calls.calls();
    let reads = calls.iter().filter(|call| call.starts_with("GET"));
    assert_eq!(reads.count(), 1, "{calls:?}");
}

#[tokio::test(start_paused = true)]
async fn another_holder_ends_the_term_at_the_next_renewal() {
    let api = FakeApi::default();
    let (mut leader, _) = elector(&api, "a");
    let term = acquire(&mut leader).await;
    api.change("leases", "operator", |lease| {
        lease["spec"]["holderIdentity"] = "b".into();
    });
    let started_at = Instant::now();
    assert!(!keeps_term(&mut leader, &term).await);
    assert!(started_at.elapsed() < Duration::from_secs(2));
}

#[tokio::test(start_paused = true)]
async fn outage_ends_the_term_before_a_standby_takes_over() {
    for fault in [Fault::Hang, Fault::Disconnect, Fault::Reject(409)] {
        let api = FakeApi::default();
        let ((mut leader, _), (mut standby, _)) = (elector(&api, "a"), elector(&api, "b"));
        let term = acquire(&mut leader).await;
        api.set_faults(Some(Box::new(move |call| {
            (call.body["spec"]["holderIdentity"] == "a").then_some(fault)
        })));
        let started_at = Instant::now();
        let ended = async {
            assert!(!keeps_term(&mut leader, &term).await, "{fault:?}");
            assert!(term.ended().is_cancelled());
            started_at.elapsed().as_millis()
        };
        let taken_over = async {
            acquire(&mut standby).await;
            started_at.elapsed().as_millis()
        };
        assert_eq!(tokio::join!(ended, taken_over), (5000, 6000), "{fault:?}");
    }
}

fn delay_writes(api: &FakeApi, seconds: u64) {
    let delay = Fault::Delay(Duration::from_secs(seconds));
    api.set_faults(Some(Box::new(move |call| call.is_write().then_some(delay))));
}

fn lease_seconds(api: &FakeApi) -> u64 {
    let lease = api.get("leases", "ops", "operator").unwrap();
    lease["spec"]["leaseDurationSeconds"].as_u64().unwrap()
}

#[tokio::test(start_paused = true)]
async fn lease_is_longer_only_while_writes_are_slow() {
    for (delay, duration) in [(3, 12), (10, 33), (30, 93)] {
        let api = FakeApi::default();
        delay_writes(&api, delay);
        let ((mut leader, _), (mut standby, _)) = (elector(&api, "a"), elector(&api, "b"));
        let stop = CancellationToken::new();
        let started_at = Instant::now();
        let acquired = timeout(Duration::from_mins(2), leader.acquire(&stop)).await;
        let term = acquired.unwrap().unwrap();
        assert_eq!(started_at.elapsed().as_secs(), 2 * delay);
        let checks = async {
            tokio::time::sleep_until(started_at + Duration::from_mins(5)).await;
            assert_eq!(lease_seconds(&api), duration);
            api.set_faults(None);
            tokio::time::sleep(Duration::from_secs(delay + 15)).await;
            assert_eq!(lease_seconds(&api), 6);
        };
        tokio::select! {
            () = checks => {}
            () = leader.keep_renewing(&term, &stop) => unreachable!("the term ended at {delay} s"),
            _ = standby.acquire(&stop) => unreachable!("the standby took over at {delay} s"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn start_of_a_delay_interrupts_leadership_for_a_second() {
    let api = FakeApi::default();
    let (mut leader, _) = elector(&api, "a");
    let term = acquire(&mut leader).await;
    delay_writes(&api, 3);
    assert!(!keeps_term(&mut leader, &term).await);
    let ended_at = Instant::now();
    let term = acquire(&mut leader).await;
    assert_eq!(ended_at.elapsed(), Duration::from_secs(1));
    assert!(keeps_term(&mut leader, &term).await);
}

#[tokio::test(start_paused = true)]
async fn unconfirmed_shorter_lease_ends_the_term_before_a_standby_takes_over() {
    let api = FakeApi::default();
    delay_writes(&api, 10);
    let ((mut leader, _), (mut standby, _)) = (elector(&api, "a"), elector(&api, "b"));
    let term = acquire(&mut leader).await;
    let mut once = Some(Fault::LoseResponse);
    api.set_faults(Some(Box::new(move |call| {
        let spec = &call.body["spec"];
        let shortens = spec["holderIdentity"] == "a" && spec["leaseDurationSeconds"] == 6;
        shortens.then(|| once.take().unwrap_or(Fault::Hang))
    })));
    let taken_over = async {
        acquire(&mut standby).await;
        term.ended().is_cancelled()
    };
    let outcome = tokio::join!(keeps_term(&mut leader, &term), taken_over);
    assert_eq!(outcome, (false, true));
}
