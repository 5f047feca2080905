//! Limits the packet buffers that `mysql_async` keeps for reuse.
//!
//! By default it keeps up to 128, one for each column of the widest result so far. They are used in
//! turn, so large rows or binary log events grow each to 4 MiB, beyond a container's memory limit.

use std::os::unix::process::CommandExt;
use std::{env, io, process::Command};

/// The library has no other way to set the limit.
const VARIABLE: &str = "MYSQL_ASYNC_BUFFER_POOL_CAP";
const BUFFERS_MAX: &str = "4";

/// Executes this program again with the limit, because changing the environment needs unsafe code.
/// The process keeps its ID and its files. The caller must not have begun any work.
pub(crate) fn limit() -> io::Result<()> {
    match env::current_exe() {
        Ok(program) if env::var_os(VARIABLE).is_none() => Err(Command::new(program)
            .args(env::args_os().skip(1))
            .env(VARIABLE, BUFFERS_MAX)
            .exec()),
        // A chroot can lack /proc, but a container has it.
        Ok(_) | Err(_) => Ok(()),
    }
}
