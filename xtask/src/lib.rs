//! Development tasks behind `cargo xtask`.

pub mod dist;
pub mod fuzz;
pub mod generate;
pub mod mutants;
pub mod tests;
pub mod tidy;
