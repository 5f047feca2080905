//! Sizes in messages.

/// Formats a byte count, such as `845 B` or `12.4 KiB`.
pub fn format_size(bytes: u64) -> String {
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let (number, prefix) = scale(bytes);
    format!("{number} {prefix}B")
}

/// Formats a byte count as Kubernetes spells it, such as `0.8Ki` or `12.4Mi`. It is rounded down.
pub fn format_size_as_quantity(bytes: u64) -> String {
    let (number, prefix) = scale(bytes);
    format!("{number}{prefix}")
}

/// Returns a number that is rounded down to one decimal, and its binary prefix.
fn scale(bytes: u64) -> (String, &'static str) {
    let (prefix, unit_bytes) = [("Ti", 1_u64 << 40), ("Gi", 1 << 30), ("Mi", 1 << 20)]
        .into_iter()
        .find(|(_, unit_bytes)| bytes >= *unit_bytes)
        .unwrap_or(("Ki", 1 << 10));
    let tenths = u128::from(bytes) * 10 / u128::from(unit_bytes);
    (format!("{}.{}", tenths / 10, tenths % 10), prefix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_use_binary_units_and_round_down() {
        for (bytes, size, quantity) in [
            (0, "0 B", "0.0Ki"),
            (1023, "1023 B", "0.9Ki"),
            (1536, "1.5 KiB", "1.5Ki"),
            ((1 << 20) - 1, "1023.9 KiB", "1023.9Ki"),
            (1 << 20, "1.0 MiB", "1.0Mi"),
            ((3 << 30) / 2, "1.5 GiB", "1.5Gi"),
            (u64::MAX, "16777215.9 TiB", "16777215.9Ti"),
        ] {
            assert_eq!(format_size(bytes), size);
            assert_eq!(format_size_as_quantity(bytes), quantity);
        }
    }
}
