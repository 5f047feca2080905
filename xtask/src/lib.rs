//! Development tasks behind `cargo xtask`.

pub mod bench;
pub mod dist;
pub mod fuzz;
pub mod generate;
pub mod mutants;
pub mod tidy;
