//! Compares the `gtid` crate with a real server: parsing, normal form, subset, difference, union
//! and intersection.

#![allow(
    clippy::panic,
    clippy::unwrap_used,
    reason = "a set on which the two differ ends the test with its text"
)]

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use conformance::{RealServers, ServerId};
use gtid::{Expected, GtidSet, NUMBER_MAX};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use tokio::runtime::Runtime;

const CASES: u32 = 1_000;
const UUIDS: [&str; 3] = [
    "3e11fa47-71ca-11e1-9e33-c80aa9429562",
    "3e11fa47-71ca-11e1-9e33-c80aa9429563",
    "ffffffff-ffff-ffff-ffff-ffffffffffff",
];
const TAGS: [&str; 5] = [
    "blue",
    "BLUE",
    "_",
    "green_2",
    "a2345678901234567890123456789012",
];

fn whitespace() -> impl Strategy<Value = &'static str> {
    prop_oneof![8 => Just(""), 1 => Just(" "), 1 => Just("\n\t ")]
}

/// Few numbers, at both ends of the range, so that intervals meet.
fn transaction_number() -> impl Strategy<Value = u64> {
    prop_oneof![4 => 1..=14_u64, 1 => NUMBER_MAX - 5..=NUMBER_MAX]
}

fn interval() -> impl Strategy<Value = String> {
    (
        transaction_number(),
        transaction_number(),
        whitespace(),
        whitespace(),
        any::<bool>(),
    )
        .prop_map(|(a, b, before, after, single)| {
            let first = a.min(b);
            let last = a.max(b);
            if single {
                format!("{before}{first}{after}")
            } else {
                format!("{before}{first}{after}-{before}{last}{after}")
            }
        })
}

/// `uuid:1-3:blue:5`: intervals, some behind a tag.
fn uuid_set() -> impl Strategy<Value = String> {
    let part = (prop::option::weighted(0.3, 0..TAGS.len()), interval());
    let parts = prop::collection::vec(part, 1..5);
    (0..UUIDS.len(), any::<bool>(), whitespace(), parts).prop_map(|(uuid, upper, gap, parts)| {
        let mut text = if upper {
            UUIDS[uuid].to_uppercase()
        } else {
            UUIDS[uuid].to_owned()
        };
        text.push_str(gap);
        for (tag, interval) in parts {
            if let Some(tag) = tag {
                text.extend([":", gap, TAGS[tag], gap]);
            }
            text.push(':');
            text.push_str(&interval);
        }
        text
    })
}

fn gtid_set() -> impl Strategy<Value = String> {
    let separator = prop_oneof![6 => Just(","), 1 => Just(" ,\n"), 1 => Just(",,")];
    (prop::collection::vec(uuid_set(), 0..5), separator).prop_map(|(items, by)| items.join(by))
}

/// Pieces of the grammar in any order.
fn token_sequence() -> impl Strategy<Value = String> {
    let piece = prop_oneof![
        4 => Just(UUIDS[0].to_owned()),
        4 => Just(":".to_owned()),
        2 => Just(",".to_owned()),
        2 => Just("-".to_owned()),
        1 => Just(" ".to_owned()),
        4 => (0..20_u64).prop_map(|number| number.to_string()),
        1 => (NUMBER_MAX - 1..=NUMBER_MAX + 2).prop_map(|number| number.to_string()),
        1 => Just("99999999999999999999".to_owned()),
        1 => Just("007".to_owned()),
        2 => (0..TAGS.len()).prop_map(|tag| TAGS[tag].to_owned()),
        1 => Just("a23456789012345678901234567890123".to_owned()),
        1 => Just("é".to_owned()),
    ];
    prop::collection::vec(piece, 0..9).prop_map(|pieces| pieces.concat())
}

struct ReferenceServer {
    runtime: Runtime,
    lab: RefCell<RealServers>,
}

impl ReferenceServer {
    fn new() -> ReferenceServer {
        let runtime = Runtime::new().unwrap();
        let lab = runtime.block_on(RealServers::new(1));
        let lab = RefCell::new(lab.unwrap_or_else(|why| panic!("{why}")));
        ReferenceServer { runtime, lab }
    }

    /// Returns `None` if the server reports a malformed GTID set.
    fn evaluate(&self, expression: &str) -> Option<String> {
        let statement = format!("SELECT {expression}");
        let mut lab = self.lab.borrow_mut();
        let answer = self
            .runtime
            .block_on(lab.try_query_value(ServerId(0), &statement));
        match answer.unwrap_or_else(|why| panic!("{why}")) {
            Ok(value) => Some(value),
            // ER_MALFORMED_GTID_SET_SPECIFICATION
            Err((1772, _)) => None,
            Err((code, words)) => panic!("{code} {words}: {statement}"),
        }
    }

    fn normalize(&self, text: &str) -> Option<String> {
        self.evaluate(&format!("GTID_SUBTRACT('{text}', '')"))
    }
}

/// The same texts in every run; others by `PROPTEST_RNG_SEED`, and without end
/// by `crates/katazuke/tests/mutated_inputs.rs`.
fn runner() -> TestRunner {
    let asked = Config::default();
    let seed = match asked.rng_seed {
        RngSeed::Fixed(seed) => seed,
        RngSeed::Random => 1,
    };
    eprintln!("PROPTEST_RNG_SEED={seed}");
    let config = Config {
        cases: CASES,
        max_shrink_iters: 300,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(seed),
        ..asked
    };
    TestRunner::new(config)
}

#[test]
fn set_operations_match_mysql() {
    let real = ReferenceServer::new();
    let subsets = Cell::new(0);
    let empty = Cell::new(0);
    let pairs = (gtid_set(), gtid_set(), any::<bool>());
    let checked = runner().run(&pairs, |(a, other, within)| {
        // Otherwise a subset would hardly be met.
        let b = if within {
            format!("{other},{a}")
        } else {
            other
        };
        let ours = |text: &str| {
            text.parse::<GtidSet>()
                .unwrap_or_else(|why| panic!("{why}: {text}"))
        };
        let set_a = ours(&a);
        let set_b = ours(&b);
        prop_assert_eq!(
            real.normalize(&a),
            Some(format!("{set_a:#}")),
            "normal form"
        );
        let subtract = format!("GTID_SUBTRACT('{a}', '{b}')");
        let difference = set_a.subtract(&set_b);
        prop_assert_eq!(
            real.evaluate(&subtract),
            Some(format!("{difference:#}")),
            "difference"
        );
        let subset = set_b.contains(&set_a);
        subsets.set(subsets.get() + u32::from(subset));
        empty.set(empty.get() + u32::from(difference.is_empty()));
        let answer = real.evaluate(&format!("GTID_SUBSET('{a}', '{b}')"));
        prop_assert_eq!(answer, Some(u8::from(subset).to_string()), "subset");
        let union = set_a.union(&set_b);
        let both = format!("{a},{b}");
        prop_assert_eq!(real.normalize(&both), Some(format!("{union:#}")), "union");
        let common = set_a.intersect(&set_b);
        let answer = real.evaluate(&format!("GTID_SUBTRACT('{a}', {subtract})"));
        prop_assert_eq!(answer, Some(format!("{common:#}")), "intersection");
        Ok(())
    });
    checked.unwrap_or_else(|why| panic!("{why}"));
    eprintln!("{CASES} pairs, {} of them subsets", subsets.get());
    assert!(subsets.get() > 100 && subsets.get() < CASES - 100);
}

/// Input that only MySQL accepts must be a known difference. Parsing as leniently would turn a
/// corrupt set into an empty one.
#[test]
fn parser_agrees_with_mysql() {
    let real = ReferenceServer::new();
    let same = Cell::new(0);
    let refused = Cell::new(0);
    let lenient = RefCell::new(BTreeMap::<String, (u32, String)>::new());
    let checked = runner().run(&token_sequence(), |text| {
        let there = real.normalize(&text);
        match (text.parse::<GtidSet>(), there) {
            (Ok(here), there) => {
                prop_assert_eq!(there, Some(format!("{here:#}")), "{}", text);
                same.set(same.get() + 1);
            }
            (Err(_), None) => refused.set(refused.get() + 1),
            (Err(why), Some(there)) => {
                let mut lenient = lenient.borrow_mut();
                let kind = why.expected.to_string();
                let (count, _) = lenient
                    .entry(kind)
                    .or_insert((0, format!("{text:?} is {there:?}")));
                *count += 1;
            }
        }
        Ok(())
    });
    checked.unwrap_or_else(|why| panic!("{why}"));
    let lenient = lenient.into_inner();
    eprintln!("{} equal, {} rejected by both", same.get(), refused.get());
    for (kind, (count, example)) in &lenient {
        eprintln!("accepted only by MySQL ({count} times): {example}; gtid expected {kind}");
    }
    let kinds: Vec<&str> = lenient.keys().map(String::as_str).collect();
    for kind in kinds {
        assert!(
            KNOWN_PARSER_DIFFERENCES.contains(&kind),
            "MySQL accepts input for which gtid expected {kind}"
        );
    }
    assert!(same.get() > 20 && refused.get() > 100);
}

/// Parse errors for input that MySQL accepts: a reversed interval, a UUID or tag without a number
/// (all read as empty), and a UUID without hyphens, which no server prints.
const KNOWN_PARSER_DIFFERENCES: [&str; 5] = [
    "a uuid such as 3e11fa47-71ca-11e1-9e33-c80aa9429562",
    "an interval that does not end before it starts",
    "a colon",
    "a tag or a transaction number",
    "a transaction number of the tag before",
];

#[test]
fn rejects_consecutive_tags_that_mysql_ignores() {
    let text = format!("{}:blue:red", UUIDS[0]);
    assert_eq!(ReferenceServer::new().normalize(&text), Some(String::new()));
    let refused = text.parse::<GtidSet>().unwrap_err();
    assert_eq!(refused.expected, Expected::NumberOfTag);
}
