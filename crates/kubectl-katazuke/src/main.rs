//! Entry point of `kubectl katazuke`.

use std::process::ExitCode;

fn main() -> ExitCode {
    if let Err(error) = nss::use_builtin_services() {
        eprintln!("kubectl-katazuke: {error}");
        return ExitCode::FAILURE;
    }
    kubectl_katazuke::main()
}
