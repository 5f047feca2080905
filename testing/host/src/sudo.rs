//! Tells a user how to repeat the current `cargo xtask` command as root.

use std::ffi::OsString;

use super::project_root;
use super::run::is_installed;

/// Settings that downloads depend on, in either case. A value may contain a password, so the
/// command refers to the variable.
const NETWORK_VARIABLES: [&str; 4] = ["GOPROXY", "HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"];

/// The end of an error message, with the command on a line of its own.
pub fn advice_to_run_as_root() -> String {
    let text = |value: OsString| value.to_string_lossy().into_owned();
    let arguments: Vec<_> = std::env::args_os().skip(1).map(text).collect();
    let variables = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
    let target = text(project_root().join("target/root").into());
    let command = env_command(variables, &target, &arguments);
    let command = if is_installed("sudo") {
        format!("sudo -H {command}")
    } else {
        // Unlike sudo, su keeps the user's cache directories, and does not tell Git whose checkout
        // root may trust.
        let unset = "-u CARGO_HOME -u CARGO_BUILD_BUILD_DIR -u XDG_CACHE_HOME -u GOPATH -u GOCACHE";
        let uid = nix::unistd::getuid();
        format!(
            "su -c {}",
            quote(&format!("env {unset} SUDO_UID={uid} {command}"))
        )
    };
    let alternative = match arguments.first().map(String::as_str) {
        Some("demo") => {
            "\n  To run the demo without root on an existing Kubernetes cluster, pass --context \
             and --image; see docs/guide/demo.md."
        }
        _ => "",
    };
    format!("run:\n\n    {command}\n{alternative}")
}

/// Root runs the user's programs, but writes to its own home and target directories. Otherwise,
/// files owned by root would make the user's next build fail.
fn env_command(
    variables: impl Iterator<Item = (String, String)>,
    target: &str,
    arguments: &[String],
) -> String {
    let mut words = vec!["env PATH=\"$PATH\"".to_owned()];
    for (name, value) in variables {
        // rustup sets RUSTUP_HOME and Cargo sets SSL_CERT_*, so the user's shell may lack them.
        if name == "RUSTUP_HOME" || name.starts_with("SSL_CERT_") || name.starts_with("KATAZUKE_") {
            words.push(format!("{name}={}", quote(&value)));
        } else if NETWORK_VARIABLES.contains(&name.to_uppercase().as_str()) {
            words.push(format!("{name}=\"${name}\""));
        }
    }
    words.push(format!("CARGO_TARGET_DIR={} cargo xtask", quote(target)));
    words.extend(arguments.iter().map(|argument| quote(argument)));
    words.join(" ")
}

/// Quotes a word for a POSIX shell, if necessary.
fn quote(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=,".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passes_the_toolchain_and_arguments_but_no_cache_or_password() {
        let variables = [
            ("CARGO_HOME", "/a b/.cargo"),
            ("RUSTUP_HOME", "/a b/.rustup"),
            ("KATAZUKE_KUBERNETES", "1.32"),
            ("SSL_CERT_DIR", "/certs"),
            ("https_proxy", "user:password@proxy.example"),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let arguments = ["test", "--step", "it's $x", ""].map(str::to_owned);
        assert_eq!(
            env_command(variables.into_iter(), "/a b/target", &arguments),
            "env PATH=\"$PATH\" RUSTUP_HOME='/a b/.rustup' KATAZUKE_KUBERNETES=1.32 \
             SSL_CERT_DIR=/certs https_proxy=\"$https_proxy\" CARGO_TARGET_DIR='/a b/target' \
             cargo xtask test --step 'it'\\''s $x' ''"
        );
    }
}
