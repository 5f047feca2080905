//! An application that tries to write to both clusters all the time.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Instant;

use e2e::{ClusterFixture, Undo};

use super::wait_until_equal;

/// Limits the load.
const PAUSE: &str = "DO SLEEP(0.15)";

/// Calls `move_to(from, to, number)` for alternating directions. Checks that the writer changed once
/// for each call, and that every instance has every acknowledged row.
pub(crate) fn write_during_moves(
    sides: [&ClusterFixture; 2],
    moves: usize,
    mut move_to: impl FnMut(&ClusterFixture, &ClusterFixture, usize),
) {
    let (acknowledged, is_done) = (Mutex::new(Vec::new()), AtomicBool::new(false));
    let write = |side: usize| {
        let client = sides[side].service_client("primary");
        for number in (0..10_000).take_while(|_| !is_done.load(SeqCst)) {
            let name = format!("{side}-{number}");
            if client
                .sql(&format!(
                    "{PAUSE}; INSERT INTO writes (name) VALUES ('{name}')"
                ))
                .is_ok()
            {
                acknowledged
                    .lock()
                    .unwrap()
                    .push((side, name, Instant::now()));
            }
        }
    };
    let wait_for_write = |side: usize| {
        sides[side].poll_until("a write", || {
            acknowledged
                .lock()
                .unwrap()
                .last()
                .is_some_and(|it| it.0 == side)
        });
    };
    std::thread::scope(|scope| {
        let _stop = Undo(|| is_done.store(true, SeqCst));
        scope.spawn(|| write(0));
        scope.spawn(|| write(1));
        wait_for_write(0);
        for number in 0..moves {
            let to = 1 - number % 2;
            move_to(sides[1 - to], sides[to], number);
            wait_for_write(to);
        }
    });
    let acknowledged = acknowledged.into_inner().unwrap();
    let changes = acknowledged.windows(2).filter(|it| it[0].0 != it[1].0);
    let gaps: Vec<_> = changes.map(|it| it[1].2 - it[0].2).collect();
    println!(
        "{} acknowledged writes; they stopped for {gaps:.1?}",
        acknowledged.len()
    );
    assert_eq!(gaps.len(), moves);
    let rows = wait_until_equal(sides[moves % 2], sides[1 - moves % 2]);
    for (_, name, _) in &acknowledged {
        assert!(rows.lines().any(|it| it == name), "{name} is lost");
    }
}
