//! Output of the subcommands that query a process in the same Pod.

use std::process::ExitCode;

use axum::http::Response;

/// Waits for a response and prints its body. Errors go to standard error.
pub fn print_response(
    response: impl Future<Output = Result<Response<String>, String>>,
) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let result = runtime
        .map_err(|error| error.to_string())
        .and_then(|runtime| runtime.block_on(response));
    match result {
        Ok(response) if response.status().is_success() => {
            print!("{}", response.body());
            ExitCode::SUCCESS
        }
        Ok(response) => {
            eprint!("{}", response.body());
            ExitCode::FAILURE
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
