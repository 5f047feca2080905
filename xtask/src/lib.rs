//! Development tasks behind `cargo xtask`.

pub mod bench;
pub mod dist;
pub mod generate;
