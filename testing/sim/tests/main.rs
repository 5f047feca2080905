//! The integration tests of the simulator, in one program.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod catalogue;
mod convergence;
mod external;
mod model_check;
mod seeds;
