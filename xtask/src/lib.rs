//! Development tasks behind `cargo xtask`.

pub mod dist;
pub mod generate;
