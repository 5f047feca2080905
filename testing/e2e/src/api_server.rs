//! The API server for tests that need no nodes, and therefore no root.

use std::sync::LazyLock;

use testbed::cluster::TemporaryControlPlane;
use testbed::harness::TestHarness;
use testbed::host::{Progress, format_error_chain};

use crate::panic_with;

pub type ApiServer = TestHarness<TemporaryControlPlane>;

/// Starts the API server on first use. All tests of this process share it.
pub fn api_server() -> &'static ApiServer {
    static STARTED: LazyLock<Result<ApiServer, String>> = LazyLock::new(|| {
        ApiServer::temporary(&Progress::stderr()).map_err(|error| format_error_chain(&error))
    });
    STARTED.as_ref().unwrap_or_else(|error| panic_with(error))
}
