//! Runs cargo from a program that cargo started.

use std::process::Command;

use super::search_path;

/// `cargo`, without the package variables that `cargo run` and `cargo test` set.
///
/// The build script of `ring` watches them. If they were inherited, every switch
/// between a nested and a top-level cargo would rebuild `ring` and all its dependents.
pub fn cargo_command() -> Command {
    let mut command = Command::new("cargo");
    // xtask and the tests inherit it.
    command.env("PATH", search_path());
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_variables_are_not_inherited() {
        let command = cargo_command();
        let is_removed = |name: &str| command.get_envs().any(|it| it == (name.as_ref(), None));
        assert!(is_removed("CARGO_MANIFEST_DIR"));
        assert!(is_removed("CARGO_PKG_NAME"));
        assert!(!is_removed("CARGO_HOME"));
    }
}
