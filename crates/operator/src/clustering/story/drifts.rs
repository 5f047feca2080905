//! Tests the event for reverted MySQL variables.

use tokio::time::Instant;

use katazuke_core::{judge, notation, plan};

use super::*;
use crate::clustering::act::{Effect, Performed};

#[test]
fn whoever_changed_a_setting_reads_where_it_is_changed() {
    let observed = notation::observed(
        "record: v=7 e=2 primary=0/a k=1 ackers=1/b
shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary
shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica drift=sync_relay_log/0/10000 drift=sync_binlog/0/1",
    )
    .unwrap();
    let katazuke_core::Plan::Do(actions) = plan(&observed, &judge(&observed)) else {
        panic!("nothing is planned")
    };
    let done = Performed {
        action: &actions[0],
        result: Ok(Effect::Done),
        at: Instant::now(),
    };
    let told = performed(&observed, &done).unwrap();
    assert_eq!(told.instance, Some(Ordinal(1)));
    assert_eq!(told.happening.reason, Reason::SettingPutBack);
    let note = told.happening.note;
    assert!(
        note.starts_with(
            "shop-1: Reverted a manual change (sync_relay_log is 0, not 10000). Set \
             spec.durability.acknowledge instead. Reverted a manual change (sync_binlog is 0, \
             not 1)."
        ),
        "{note}"
    );
}
