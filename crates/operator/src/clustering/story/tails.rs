//! Tests the events for rolled-back transactions.

use tokio::time::Instant;

use katazuke_core::{judge, notation, plan};

use super::*;
use crate::clustering::act::{Effect, Performed};

const CLUSTER: &str =
    "record: v=10 e=3 primary=1/b k=1 ackers=2/c watermark=a:1-11 deposed=a/2/a:1-11/strict
shop-1: running=b executed=a:1-11,b:1-5 k=1 end=1:100 writes role=primary
shop-2: running=c executed=a:1-11,b:1-5 reads from=b acks pos=1:100 role=replica
shop-0: ";

/// Returns the event emitted when the first planned action starts.
fn told(shop_0: &str) -> Option<(Reason, String)> {
    let observed = notation::observed(&format!("{CLUSTER}{shop_0}")).unwrap();
    let katazuke_core::Plan::Do(actions) = plan(&observed, &judge(&observed)) else {
        panic!("nothing is planned for {shop_0}")
    };
    let done = Performed {
        action: &actions[0],
        result: Ok(Effect::Started),
        at: Instant::now(),
    };
    let told = performed(&observed, &done)?;
    assert_eq!(told.instance, Some(Ordinal(0)));
    Some((told.happening.reason, told.happening.note))
}

#[test]
fn a_trim_names_what_goes_and_where_it_is_kept_once() {
    let (reason, note) = told("gated=a binlog=a:1-13 tail=a:8-13 crashed").unwrap();
    assert_eq!(reason, Reason::TailTrimmed);
    let a = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa";
    assert!(
        note.starts_with(&format!(
            "shop-0: Rolling back unacknowledged transactions {a}:12-13 "
        )),
        "{note}"
    );
    assert!(note.contains(&format!("katazuke/archive/{a}-2")), "{note}");
    let goes_on = "gated=- binlog=a:1-11 tail=a:8-11 crashed undo=trim/a/2/a:1-11,b:1-3";
    assert_eq!(told(goes_on), None);
}

#[test]
fn data_that_goes_with_a_tail_is_told_with_its_gtids_and_the_reason() {
    let (reason, note) = told("gated=a binlog=a:1-13 tail=a:8-13").unwrap();
    assert_eq!(reason, Reason::TailArchived);
    assert!(note.contains("recovery has committed it"), "{note}");
    let a = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa";
    assert!(note.contains(&format!("{a}:12-13 of epoch 2")), "{note}");
}
