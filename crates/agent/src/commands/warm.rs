//! `Warm`: loads the primary's working set into the buffer pool.

use std::sync::Arc;

use wire::{CommandOutcome, MysqlEndpoint, RejectionReason};

use crate::error::CommandError;
use crate::state::Agent;

pub(crate) fn start(
    _agent: &Arc<Agent>,
    _source: &MysqlEndpoint,
) -> Result<CommandOutcome, CommandError> {
    Err(CommandError::refused(
        RejectionReason::Unknown,
        "unsupported command",
    ))
}
