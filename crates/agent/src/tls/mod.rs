//! The instance's certificates, and the TLS configuration for the agent's API and its peers.

pub(crate) mod certificate;
pub(crate) mod config;
