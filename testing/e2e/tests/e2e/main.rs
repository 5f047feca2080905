//! End-to-end tests, in one binary to save build time. `cargo xtask test` starts
//! the local cluster and selects the modules of each tier.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "clippy does not recognise test helpers as test code"
)]

mod alerts;
mod apiserver;
mod applications;
mod argo_cd;
mod backup;
mod cluster;
mod consistency;
mod containers;
mod dashboard;
mod deletion;
mod demo_context;
mod diagnostics;
mod field_ownership;
mod fleet_view;
mod flux;
mod gitops;
mod guarded;
mod helm;
mod helm_3;
mod helm_deleted_namespace;
mod helm_migration;
mod helm_namespace;
mod in_use;
mod kstatus;
mod lost_node;
mod maintenance;
mod manual;
mod monitoring;
mod mysql_image;
mod nightly;
mod node_shutdown;
mod other_namespace;
mod packaging;
mod platform;
mod predecessor;
mod protection;
mod proxy;
mod readme_install;
mod real_clients;
mod real_game_days;
mod recover;
mod regions;
mod replace;
mod rollout;
mod rotation;
mod scratch;
mod site;
mod slow_routing;
mod standby;
mod storage;
mod top;
mod tutorial;
mod upgrade;
mod users;
