//! Subcommands that users run inside the Pod with `kubectl exec`.

pub(crate) mod archives;
pub(crate) mod check_image;
pub(crate) mod compare;
pub(crate) mod mysql_client;
pub(crate) mod preflight;
