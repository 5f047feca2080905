//! The integration tests of the simulator, in one program.

mod model_check;
mod seeds;
