//! `cargo xtask soak`: seeds of faults until the time is up, each judged like a drill.
//! One that fails is kept and printed with the command that repeats it, and the next
//! goes on with a new cluster. Now and then a cluster that did well is deleted, and
//! nothing of it may be left.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::DrillError;
use super::random::{Round, play};
use super::run::{Hall, shop};
use super::tables::in_short;
use crate::demo::{delete, lower_the_curtain, raise_the_curtain};
use testbed::host::{project_root, read, write};
use testbed::image::Build;
use testbed::stage::{Passwords, Stage};
use testbed::terminal::Terminal;

/// Of one seed. Few, so that a failure is soon repeated.
const BLOWS: u32 = 3;
/// After so many the binary logs of the writers would begin to fill the volumes.
const SEEDS_OF_A_CLUSTER: usize = 15;

/// What came of a soak.
#[derive(Debug)]
pub struct Soaked {
    /// The seeds, in order.
    pub rounds: Vec<Round>,
    /// Why it ended before its time, or what was left behind.
    pub broke_off: Option<DrillError>,
}

/// The seeds that once failed, and then new ones from the first on, for so long.
pub fn soak(minutes: u64, first: u64) -> Result<Soaked, DrillError> {
    let kept = kept(&read(&seeds())?);
    let mut terminal = Terminal::new();
    let stage = raise_the_curtain(Build::Debug, &mut terminal)?;
    let end = Instant::now() + Duration::from_secs(60 * minutes);
    let new = (first..).filter(|seed| !kept.contains(seed));
    let new = new.take_while(|_| Instant::now() < end);
    let mut rounds = Vec::new();
    let played = until_the_end(
        &stage,
        kept.iter().copied().chain(new),
        &mut rounds,
        &mut terminal,
    );
    let broke_off = played.and_then(|()| Ok(lower_the_curtain(&mut terminal)?));
    Ok(Soaked {
        rounds,
        broke_off: broke_off.err(),
    })
}

fn until_the_end(
    stage: &Stage,
    seeds: impl Iterator<Item = u64>,
    rounds: &mut Vec<Round>,
    terminal: &mut Terminal,
) -> Result<(), DrillError> {
    let passwords = Passwords::listen();
    let mut hall = Hall::new(stage, &passwords);
    let mut well = 0;
    for seed in seeds {
        let round = play(&mut hall, BLOWS, seed, terminal)?;
        match &round.result {
            Ok(_) => well += 1,
            Err(why) => {
                terminal.say(&format!(
                    "  FAILED: {why}\n  once more: {}",
                    round.command()
                ));
                keep(&round)?;
                hall.leave();
                well = 0;
            }
        }
        rounds.push(round);
        if well == SEEDS_OF_A_CLUSTER {
            delete(stage, &shop(), terminal)?;
            hall.leave();
            well = 0;
        }
    }
    match well {
        0 => Ok(()),
        _ => Ok(delete(stage, &shop(), terminal)?),
    }
}

/// They are versioned: whoever mends what they found commits them with it.
fn seeds() -> PathBuf {
    project_root().join("testing/drills/seeds.txt")
}

fn kept(text: &str) -> Vec<u64> {
    let first = |line: &str| line.split_whitespace().next()?.parse().ok();
    text.lines().filter_map(first).collect()
}

/// Once, with what was wrong.
fn keep(round: &Round) -> Result<(), DrillError> {
    let path: &Path = &seeds();
    let text = read(path)?;
    match kept(&text).contains(&round.seed) {
        true => Ok(()),
        false => Ok(write(path, text + &line(round))?),
    }
}

fn line(Round { seed, result, .. }: &Round) -> String {
    let why = result.as_ref().err().map(ToString::to_string);
    let why = why.unwrap_or_default();
    format!("{seed} {}\n", in_short(&why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_that_failed_is_found_again() {
        let round = Round {
            seed: 419,
            blows: 3,
            survived: Vec::new(),
            result: Err(DrillError::NotSo("it burnt\nat both ends".to_owned())),
        };
        assert_eq!(line(&round), "419 it burnt\n");
        let text = format!("# Seeds\n7 it drowned\n{}", line(&round));
        assert_eq!(kept(&text), [7, 419]);
    }
}
