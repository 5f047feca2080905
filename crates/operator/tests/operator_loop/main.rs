//! Runs the real operator against a fake API server and simulated clusters, including operator
//! crashes and API server faults.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "helpers of tests, which clippy takes for other code"
)]

mod adopted;
mod archives;
mod broken;
mod clusters;
mod crashes;
mod definition;
mod deleted_claims;
mod fake;
mod fenced;
mod game_days;
mod led;
mod lines;
mod measured;
mod names;
mod others;
mod own_secret;
mod paused;
mod secrets;
mod settings;
mod stale;
mod storms;
mod untold;
mod volumes;
