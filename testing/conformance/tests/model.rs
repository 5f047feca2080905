//! Runs all conformance cases. `KATAZUKE_CASE` selects by file name or title substring.

#![allow(
    clippy::panic,
    reason = "a case that does not hold ends the test with its pictures"
)]

use std::time::Instant;

use conformance::{Case, RealServers, parse, run};

const FILES: [(&str, &str); 4] = [
    ("waiting", include_str!("../cases/waiting.txt")),
    ("acks", include_str!("../cases/acks.txt")),
    ("relay", include_str!("../cases/relay.txt")),
    ("disk", include_str!("../cases/disk.txt")),
];

fn cases() -> Vec<(&'static str, Case)> {
    let wanted = std::env::var("KATAZUKE_CASE").unwrap_or_default();
    let mut all = Vec::new();
    for (file, text) in FILES {
        let cases = parse(text).unwrap_or_else(|why| panic!("{file}.txt: {why}"));
        all.extend(cases.into_iter().map(|case| (file, case)));
    }
    all.retain(|(file, case)| *file == wanted || case.title.contains(&wanted));
    all
}

/// Each worker has its own servers. Cases spend most of their time waiting.
const WORKER_COUNT: usize = 2;

/// Runs this worker's share of the cases. Returns the number passed and the failed titles.
async fn run_worker(number: usize) -> (usize, Vec<String>) {
    let mut lab = RealServers::new(3)
        .await
        .unwrap_or_else(|why| panic!("{why}"));
    let mut held = 0;
    let mut broken = Vec::new();
    for (file, case) in cases().into_iter().skip(number).step_by(WORKER_COUNT) {
        let begun = Instant::now();
        let ended = run(&mut lab, &case).await;
        let seconds = begun.elapsed().as_secs_f64();
        let Case {
            title, reference, ..
        } = case;
        match ended {
            Ok(()) => {
                held += 1;
                eprintln!("passed {seconds:5.1} s  {file}: {title} ({reference})");
            }
            Err(failed) => {
                let why = format!("  at: {}\n{}", failed.at, failed.why);
                eprintln!(
                    "FAILED {seconds:5.1} s  {file}: {title}\n{why}\n{}",
                    lab.logs()
                );
                broken.push(title);
            }
        }
    }
    (held, broken)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn model_matches_real_mysql() {
    let begun = Instant::now();
    let lanes: Vec<_> = (0..WORKER_COUNT)
        .map(|number| tokio::spawn(run_worker(number)))
        .collect();
    let mut held = 0;
    let mut broken = Vec::new();
    for lane in lanes {
        let (more, differ) = lane.await.unwrap_or_else(|why| panic!("{why}"));
        held += more;
        broken.extend(differ);
    }
    eprintln!(
        "{held} passed, {} failed, {:.0} s",
        broken.len(),
        begun.elapsed().as_secs_f64()
    );
    assert!(broken.is_empty(), "{broken:#?}");
    assert!(held > 0, "no case was run");
}
