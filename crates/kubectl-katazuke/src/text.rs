//! Formatting of tables, sizes and colors.

use std::ffi::OsStr;

use api::Role;

/// Whether to color the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Colour {
    /// Use ANSI colors.
    Yes,
    /// Print plain text.
    No,
}

impl Colour {
    /// Enables color on a terminal, unless `NO_COLOR` is set and not empty (no-color.org).
    pub fn of(is_terminal: bool, no_color: Option<&OsStr>) -> Self {
        match (is_terminal, no_color) {
            (true, Some(forbids)) if !forbids.is_empty() => Self::No,
            (true, Some(_) | None) => Self::Yes,
            (false, _) => Self::No,
        }
    }

    pub(crate) fn paint(self, text: &str, hue: Hue) -> String {
        let code = match hue {
            Hue::Good => 32,
            Hue::Worrying => 33,
            Hue::Bad => 31,
        };
        match self {
            Self::Yes => format!("\u{1b}[{code}m{text}\u{1b}[0m"),
            Self::No => text.to_owned(),
        }
    }
}

/// Determines the color of highlighted text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hue {
    Good,
    Worrying,
    Bad,
}

/// Returns the role as it is spelled in labels and Service names.
pub(crate) fn role(role: Role) -> &'static str {
    match role {
        Role::Primary => "primary",
        Role::Replica => "replica",
    }
}

/// Summarizes the HA record.
pub(crate) fn record(epoch: u64, version: u64, k: u32, ackers: &[String]) -> String {
    let whose = match ackers.is_empty() {
        true => "none".to_owned(),
        false => ackers.join(", "),
    };
    format!(
        "epoch {epoch}, version {version}; required acknowledgements: {k}; semi-sync replicas: \
         {whose}"
    )
}

/// Formats left-aligned columns separated by two spaces.
pub(crate) fn table(rows: &[Vec<String>]) -> String {
    let columns = rows.iter().map(Vec::len).max().unwrap_or_default();
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let mut text = String::new();
    for row in rows {
        let cells = row.iter().zip(&widths);
        let line: Vec<String> = cells
            .map(|(cell, width)| format!("{cell:<width$}"))
            .collect();
        text.push_str(line.join("  ").trim_end());
        text.push('\n');
    }
    text
}

/// Formats a byte count, such as `845 B` or `12.4 KiB`.
pub(crate) fn size(bytes: u64) -> String {
    const UNITS: [&str; 4] = ["KiB", "MiB", "GiB", "TiB"];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let mut unit = 0;
    let mut tenths = u128::from(bytes) * 10 / 1024;
    while tenths >= 10_240 && unit + 1 < UNITS.len() {
        tenths /= 1024;
        unit += 1;
    }
    format!("{}.{} {}", tenths / 10, tenths % 10, UNITS[unit])
}

/// Replaces a missing or empty value with a dash.
pub(crate) fn or_dash(text: Option<&str>) -> String {
    text.filter(|text| !text.is_empty())
        .unwrap_or("–")
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colour_is_for_terminals_of_people_who_want_it() {
        let of = |terminal, no: Option<&str>| Colour::of(terminal, no.map(OsStr::new));
        assert_eq!(of(true, None), Colour::Yes);
        assert_eq!(of(true, Some("")), Colour::Yes);
        assert_eq!(of(true, Some("1")), Colour::No);
        assert_eq!(of(false, None), Colour::No);
    }

    #[test]
    fn a_size_has_a_unit_that_fits() {
        let sizes = [0, 1023, 1024, 12_700, 3 << 20, 5 << 40].map(size);
        assert_eq!(
            sizes,
            ["0 B", "1023 B", "1.0 KiB", "12.4 KiB", "3.0 MiB", "5.0 TiB"]
        );
    }

    #[test]
    fn columns_stand_under_each_other() {
        let row = |cells: [&str; 2]| cells.map(str::to_owned).to_vec();
        let text = table(&[row(["A", "B"]), row(["long", "–"]), row(["x", ""])]);
        assert_eq!(text, "A     B\nlong  –\nx\n");
    }
}
