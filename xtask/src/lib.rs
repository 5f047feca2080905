//! Development tasks behind `cargo xtask`.

pub mod bench;
pub mod dist;
pub mod fuzz;
pub mod generate;
pub mod mutants;
mod process;
pub mod tests;
pub mod tidy;
