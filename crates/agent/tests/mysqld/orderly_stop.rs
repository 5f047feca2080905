//! Switchovers and shutdowns during long statements.
