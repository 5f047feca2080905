//! Builds Kubernetes objects from a spec: `validate`, then one builder per kind.
//!
//! Builders are pure and deterministic, and set only the fields that Katazuke owns.

mod config_map;
mod disruption_budget;
pub mod field_manager;
#[cfg(test)]
mod fields;
mod hash;
mod install;
pub mod labels;
pub mod names;
mod owner;
mod pod;
pub mod quantity;
mod secret;
mod server_id;
mod service;
mod validate;
mod volume_claim;

pub use config_map::{config_in, config_map, my_cnf};
pub use disruption_budget::disruption_budget;
pub use field_manager::{FieldManager, OnConflict};
pub use hash::{SPEC_HASH, TEMPLATE, spec_hash};
pub use install::{
    GAME_DAYS_VARIABLE, InstallFile, OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT, game_days,
    install, monitoring,
};
pub use owner::reference as owner_reference;
pub use pod::{InstancePlace, MYSQLD, pod};
pub use secret::{AppCredentials, KeyPair, app_secret, ca_secret, game_day_secret, tls_secret};
pub use server_id::server_id;
pub use service::{Services, endpoint_port, services};
pub use validate::{Invalid, ValidatedCluster, validate};
pub use volume_claim::volume_claim;
