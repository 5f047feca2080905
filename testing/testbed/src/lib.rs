//! A multi-node Kubernetes cluster on one machine, with the images, workloads and
//! fixtures that end-to-end tests run on it.

pub mod cluster;
pub mod drivers;
pub mod harness;
pub mod image;
pub mod object_store;
pub mod profile;
pub mod prometheus;
pub mod stale_api;
pub mod tools;
pub mod workload;

pub use host::{self, source_edit, terminal};
