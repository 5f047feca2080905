//! `cargo xtask soak`: runs random seeds for a given time. A failed seed is saved, and the next one
//! gets a new cluster. Healthy clusters are periodically deleted and checked for leftovers.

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

/// Small, so that a failure is quick to reproduce.
const BLOWS: u32 = 3;
/// With more seeds, binary logs would start to fill the volumes.
const SEEDS_OF_A_CLUSTER: usize = 15;

/// The results of a soak test.
#[derive(Debug)]
pub struct Soaked {
    /// The seeds, in order.
    pub rounds: Vec<Round>,
    /// Why it ended before its time, or what was left behind.
    pub broke_off: Option<DrillError>,
}

/// Runs the regression seeds, then new seeds from `first` until the time is up.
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
                    "  FAILED: {why}\n  to reproduce: {}",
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

/// The regression seeds. Commit a new entry together with its fix.
fn seeds() -> PathBuf {
    project_root().join("testing/drills/seeds.txt")
}

fn kept(text: &str) -> Vec<u64> {
    let first = |line: &str| line.split_whitespace().next()?.parse().ok();
    text.lines().filter_map(first).collect()
}

/// Appends the seed and its error unless it is already listed.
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
