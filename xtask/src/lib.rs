//! Development tasks behind `cargo xtask`.

pub mod bench;
pub mod dist;
pub mod generate;
pub mod mutants;
pub mod tidy;
