//! Argument parsing and output, one module per subcommand.

pub(crate) mod mutants;
pub(crate) mod sim;
pub(crate) mod tidy;

/// A task's exit code, or an error to print.
type TaskResult = Result<std::process::ExitCode, Box<dyn std::error::Error>>;
