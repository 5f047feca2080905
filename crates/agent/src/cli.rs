//! Subcommands that users run inside the Pod with `kubectl exec`.

pub(crate) mod archives;
pub(crate) mod mysql_client;
