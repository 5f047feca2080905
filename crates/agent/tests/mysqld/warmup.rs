//! Warming the buffer pool before a switchover.
