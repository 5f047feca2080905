//! Rust targets and their platform names in OCI images, Kubernetes and krew.

use std::str::FromStr;

use super::DistError;

const TARGETS: [(&str, &str, &str); 6] = [
    ("x86_64-unknown-linux-gnu", "linux", "amd64"),
    ("x86_64-unknown-linux-musl", "linux", "amd64"),
    ("aarch64-unknown-linux-gnu", "linux", "arm64"),
    ("aarch64-unknown-linux-musl", "linux", "arm64"),
    ("x86_64-apple-darwin", "darwin", "amd64"),
    ("aarch64-apple-darwin", "darwin", "arm64"),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) tuple: &'static str,
    pub(super) os: &'static str,
    pub(super) architecture: &'static str,
}

impl Target {
    pub(super) fn is_linux(&self) -> bool {
        self.os == "linux"
    }

    pub(super) fn platform(&self) -> String {
        format!("{}-{}", self.os, self.architecture)
    }
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = TARGETS.into_iter().find(|(tuple, _, _)| *tuple == text);
        let (tuple, os, architecture) = found.ok_or_else(|| {
            let tuples = TARGETS.map(|(tuple, _, _)| tuple).join(", ");
            format!("unsupported target {text}; use one of {tuples}")
        })?;
        Ok(Self {
            tuple,
            os,
            architecture,
        })
    }
}

/// Returns one target per platform in a stable order, or this machine's if none was requested.
pub(super) fn distinct(requested: &[Target]) -> Result<Vec<Target>, DistError> {
    let mut targets = requested.to_vec();
    if targets.is_empty() {
        let host = testbed::image::host_tuple().parse();
        let host: Target = host.map_err(DistError::UnsupportedHost)?;
        if !host.is_linux() {
            return Err(DistError::ImageNeedsLinux(host.tuple));
        }
        targets.push(host);
    }
    targets.sort_by_key(Target::platform);
    targets.dedup();
    match targets
        .windows(2)
        .find(|it| it[0].platform() == it[1].platform())
    {
        Some(pair) => Err(DistError::DuplicatePlatform(pair[0].platform())),
        None => Ok(targets),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_platform_has_one_target() {
        let platforms = |tuples: &[&str]| {
            let targets: Vec<Target> = tuples.iter().map(|it| it.parse().unwrap()).collect();
            distinct(&targets).map(|all| all.iter().map(Target::platform).collect::<Vec<_>>())
        };
        let gnu = "aarch64-unknown-linux-gnu";
        let musl = "aarch64-unknown-linux-musl";
        let found = platforms(&[gnu, "x86_64-apple-darwin", gnu]).unwrap();
        assert_eq!(found, ["darwin-amd64", "linux-arm64"]);
        assert!(matches!(
            platforms(&[gnu, musl]),
            Err(DistError::DuplicatePlatform(_))
        ));
        assert!("x86_64-pc-windows-msvc".parse::<Target>().is_err());
    }
}
