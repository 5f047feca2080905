//! The model against the real server: one script, told to both, and what is
//! seen of both compared after every step. Nobody writes down what should
//! happen; where the two differ, the model is wrong.
//!
//! Never a retry and never a weaker comparison: a difference that does not
//! matter is left out of the picture (sim::stand), with the reason there.

mod files;
mod lab;
mod mysqld;
mod script;
mod side;

pub use lab::Lab;
pub use script::{Case, Line, Real, parse};
pub use side::{Failed, run};
pub use sim::stand::Name as Server;
