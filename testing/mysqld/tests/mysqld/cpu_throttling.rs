//! Lasting CPU throttling becomes a warning.

use std::{
    fs,
    time::{Duration, Instant},
};

use crate::tier::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn a_minute_of_throttling_is_reported() {
    let cluster = Cluster::start_bootstrapped(1).await;
    let instance = &cluster.instances[0];
    let started = Instant::now();
    let mut polls = tokio::time::interval(Duration::from_secs(1));
    for second in 1..120 {
        polls.tick().await;
        let (periods, throttled) = (second * 10, second * 9);
        let counters = format!("usage_usec 1\nnr_periods {periods}\nnr_throttled {throttled}\n");
        fs::write(instance.path("staged"), counters).unwrap();
        fs::rename(instance.path("staged"), instance.path("cpu.stat")).unwrap();
        if !cluster.state(0).await.warnings.is_empty() {
            break;
        }
    }
    let warnings = cluster.state(0).await.warnings;
    let reasons: Vec<_> = warnings.iter().map(|it| it.reason.as_str()).collect();
    assert_eq!(reasons, ["CpuThrottled"]);
    assert!(started.elapsed() > Duration::from_secs(55));
}
