//! Tests the agent with real mysqld processes on loopback. All tests share one binary so that they
//! run concurrently.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed step ends the test"
)]

mod applier_retry;
mod autonomous;
mod backups;
mod binlog_filters;
mod binlog_truncation;
mod bootstrap;
mod busy_replica;
mod certificates;
mod client;
mod comparer;
mod comparison;
mod configuration;
mod cpu_throttling;
mod dump_threads;
mod durability;
mod early_steps;
mod failover;
mod faults;
mod fence_at_source;
mod fsync_latency;
mod import;
mod log_space;
mod logs;
mod metrics;
mod migration;
mod no_op_transactions;
mod orderly_stop;
mod proxy;
mod query_logs;
mod reconnect;
mod replica;
mod rolled_back;
mod row_mismatch;
mod settings;
mod shutdown_guard;
mod standby;
mod startup;
mod steady_mode;
mod strictness;
mod switchover;
mod tier;
mod unusual_settings;
mod upgrade_check;
mod user_sql;
mod volume_usage;
mod warmup;
