//! Manually started runs of a whole GameDay or one drill. Starting a run also approves it.

use api::{GameDayRunSpec, GameDaySpec};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::duration::parse_duration;

/// Builds the spec of a manual run. If the drill is unknown, the error lists the available ones.
pub fn manual_run_spec(
    name: &str,
    game_day: &GameDaySpec,
    drill: Option<&str>,
    seed: Option<i64>,
    now: Timestamp,
) -> Result<GameDayRunSpec, String> {
    let mut run = game_day.run.clone();
    if let Some(drill) = drill {
        run.drills.retain(|candidate| candidate.name == drill);
    }
    if run.drills.is_empty() {
        let drills = &game_day.run.drills;
        let available: Vec<&str> = drills.iter().map(|drill| drill.name.as_str()).collect();
        return Err(format!(
            "GameDay {name} has no drill named {} (available: {})",
            drill.unwrap_or_default(),
            available.join(", ")
        ));
    }
    Ok(GameDayRunSpec {
        game_day: Some(name.to_owned()),
        seed: seed.or(game_day.seed).unwrap_or(now.as_millisecond()),
        // If the controller is down, the deadline keeps it from starting this run days later.
        end_by: Some(Time(now + parse_duration(&game_day.window)?)),
        approved: true,
        stop: false,
        run,
    })
}
