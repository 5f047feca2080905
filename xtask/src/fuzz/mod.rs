//! A seeded mutation fuzzer. It is guided by distinct outcomes, because coverage instrumentation
//! needs a nightly compiler.

mod gtid_sets;
mod mutate;

use std::collections::BTreeMap;
use std::panic::catch_unwind;
use std::time::{Duration, Instant};

use mutate::Mutator;

const MAX_CORPUS_INPUTS_PER_OUTCOME: usize = 4;

/// The result of a fuzzing run.
#[derive(Debug)]
pub struct FuzzReport {
    /// Inputs tried.
    pub inputs: u64,
    /// Inputs that were read as something.
    pub read: u64,
    /// Kinds of answers.
    pub kinds: usize,
    /// The first input on which a property did not hold, and which.
    pub broken: Option<(Vec<u8>, String)>,
}

/// Fuzzes the GTID set parser.
pub fn fuzz_gtid_sets(seconds: u64, seed: u64) -> FuzzReport {
    let mut mutator = Mutator::new(seed, gtid_sets::DICTIONARY);
    let mut corpus: Vec<Vec<u8>> = gtid_sets::SEEDS
        .iter()
        .map(|text| text.as_bytes().to_vec())
        .collect();
    let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
    let mut fuzzed = FuzzReport {
        inputs: 0,
        read: 0,
        kinds: 0,
        broken: None,
    };
    let end = Instant::now() + Duration::from_secs(seconds);
    while Instant::now() < end {
        let input = mutator.next(&corpus);
        let other = mutator.pick(&corpus);
        fuzzed.inputs += 1;
        let tried = catch_unwind(|| gtid_sets::check_input(&input, &other))
            .unwrap_or_else(|_| Err("the fuzz target panicked".to_owned()));
        match tried {
            Err(why) => {
                fuzzed.broken = Some((input, why));
                break;
            }
            Ok(kind) => {
                fuzzed.read += u64::from(kind.starts_with("set"));
                let seen = kinds.entry(kind).or_default();
                if *seen < MAX_CORPUS_INPUTS_PER_OUTCOME {
                    *seen += 1;
                    corpus.push(input);
                }
            }
        }
    }
    fuzzed.kinds = kinds.len();
    fuzzed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_run_covers_valid_and_invalid_inputs() {
        let fuzzed = fuzz_gtid_sets(1, 7);
        assert_eq!(fuzzed.broken, None);
        assert!(
            fuzzed.read > 50 && fuzzed.read < fuzzed.inputs,
            "{fuzzed:?}"
        );
        assert!(fuzzed.kinds > 20, "{fuzzed:?}");
    }
}
