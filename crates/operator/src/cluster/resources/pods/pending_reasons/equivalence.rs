//! Compares Kubernetes Event messages, ignoring the ids, timestamps, ports and durations that
//! change with each retry. Object names and IP addresses are significant.

/// Whether two messages differ only in parts that change with each retry.
pub(super) fn is_equivalent_message(first: &str, second: &str) -> bool {
    stable_tokens(first).eq(stable_tokens(second))
}

fn stable_tokens(message: &str) -> impl Iterator<Item = &str> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '-' && letter != '.';
    let words = message
        .split(is_separator)
        .map(|word| word.trim_matches(['-', '.']));
    words.filter(|word| !word.is_empty() && !is_id(word) && !is_number(word))
}

/// Matches a long hexadecimal sandbox, Pod or request id, optionally prefixed (`cni-6c3f…`).
fn is_id(word: &str) -> bool {
    let prefixed = word.split_once('-').filter(|(word, _)| {
        let mut letters = word.chars();
        letters.all(|letter| letter.is_ascii_alphabetic())
    });
    let id = prefixed.map_or(word, |(_, id)| id);
    let is_hexadecimal = |letter: char| letter.is_ascii_hexdigit() || letter == '-';
    id.len() >= 8 && id.chars().all(is_hexadecimal) && id.contains(|c: char| c.is_ascii_digit())
}

/// Matches a count, duration or time (`3`, `1m20s`, `2026-01-01T00`), but not an IP address.
fn is_number(word: &str) -> bool {
    let is_part = |letter: char| letter.is_ascii_digit() || "hmsTZ-.".contains(letter);
    let begins = word.starts_with(|letter: char| letter.is_ascii_digit());
    begins && word.chars().all(is_part) && (!word.contains('.') || word.ends_with(['s', 'Z']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_messages_are_equivalent() {
        for [first, second] in [
            [
                "back-off 40s restarting failed container=mysqld pod=shop-0_db(0b6a4c1e-6d0c-4d0e-9c39-0f2a6d1b7e55)",
                "back-off 1m20s restarting failed container=mysqld pod=shop-0_db(0b6a4c1e-6d0c-4d0e-9c39-0f2a6d1b7e55)",
            ],
            [
                "Failed to create pod sandbox: rpc error: code = Unknown desc = failed to setup network for sandbox \"8d7c2a4b1e9f60357d1c4b8a2e6f90135b7d9c1e3f5a7082946b8d0f2c4e6a81\": plugin type=\"calico\" failed (add): stat /var/lib/calico/nodename: no such file or directory",
                "Failed to create pod sandbox: rpc error: code = Unknown desc = failed to setup network for sandbox \"f01e3d5c7b9a28463a5c7e9012b4d6f8e0c2a4b6d8f1033557799bbddff02244\": plugin type=\"calico\" failed (add): stat /var/lib/calico/nodename: no such file or directory",
            ],
            [
                "Get \"https://127.0.0.1:443/api/v1/namespaces/db\": read tcp 10.0.0.7:51234->127.0.0.1:443: read: connection reset by peer",
                "Get \"https://127.0.0.1:443/api/v1/namespaces/db\": read tcp 10.0.0.7:40022->127.0.0.1:443: read: connection reset by peer",
            ],
            [
                "tls: failed to verify certificate: x509: certificate has expired or is not yet valid: current time 2026-01-01T09:59:58Z is after 2025-12-31T00:00:00Z",
                "tls: failed to verify certificate: x509: certificate has expired or is not yet valid: current time 2026-01-01T10:00:08Z is after 2025-12-31T00:00:00Z",
            ],
        ] {
            assert!(is_equivalent_message(first, second), "{first}");
        }
    }

    #[test]
    fn different_name_or_address_is_not_equivalent() {
        for [first, second] in [
            [
                "MountVolume.SetUp failed for volume \"tls\" : secret \"shop-tls-0\" not found",
                "MountVolume.SetUp failed for volume \"tls\" : secret \"shop-tls-1\" not found",
            ],
            [
                "dial tcp 10.96.0.1:443: connect: connection refused",
                "dial tcp 10.96.0.2:443: connect: connection refused",
            ],
            [
                "Multi-Attach error for volume \"data\" Volume is already used by pod(s) shop-0",
                "Multi-Attach error for volume \"data\" Volume is already exclusively attached to one node and can't be attached to another",
            ],
        ] {
            assert!(!is_equivalent_message(first, second), "{first}");
        }
    }
}
