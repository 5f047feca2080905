//! Selects the packages for the MySQL 9.7 image. Debian has MySQL only in sid,
//! which drops a series when the next one arrives.

use crate::image::ImageError;

const PREFERRED_SERIES: (u32, u32) = (9, 7);
/// The oldest series that Katazuke supports.
const MIN_SERIES: (u32, u32) = (8, 4);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Source {
    Debian { server_package: String },
    CondaForge,
}

/// Prefers Debian's 9.7, then conda-forge (which keeps old versions), then the closest
/// series in Debian. `records` is the output of `apt-cache show` for the server packages.
pub(super) fn select(records: &str, has_micromamba: bool) -> Result<Source, ImageError> {
    let packages = || records.split("\n\n").filter_map(parse_record);
    let closest = packages()
        .filter(|(series, _)| *series >= PREFERRED_SERIES)
        .min()
        .or_else(|| packages().filter(|(series, _)| *series >= MIN_SERIES).max());
    match closest {
        Some((series, name)) if series == PREFERRED_SERIES || !has_micromamba => {
            Ok(Source::Debian {
                server_package: name.to_owned(),
            })
        }
        _ if has_micromamba => Ok(Source::CondaForge),
        _ => Err(ImageError::NoMysqlPackage),
    }
}

/// The series and the package name.
fn parse_record(record: &str) -> Option<((u32, u32), &str)> {
    let field = |name| record.lines().find_map(|line| line.strip_prefix(name));
    let without_epoch = field("Version: ")?.rsplit(':').next()?;
    let mut numbers = without_epoch.split(|c: char| !c.is_ascii_digit());
    let series = (numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?);
    Some((series, field("Package: ")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn records(packages: &[(&str, &str)]) -> String {
        let records = packages.iter().map(|(suffix, version)| {
            format!("Package: mysql-server-core{suffix}\nVersion: {version}\nSection: database\n")
        });
        records.collect::<Vec<_>>().join("\n")
    }

    fn debian(suffix: &str) -> Source {
        Source::Debian {
            server_package: format!("mysql-server-core{suffix}"),
        }
    }

    #[test]
    fn prefers_debian_9_7_under_any_package_name() {
        let current = records(&[("", "9.7.4-2")]);
        let renamed = records(&[("", "10.1.0-1"), ("-9.7", "1:9.7.9-1+b1")]);
        for micromamba in [false, true] {
            assert_eq!(select(&current, micromamba).unwrap(), debian(""));
            assert_eq!(select(&renamed, micromamba).unwrap(), debian("-9.7"));
        }
    }

    #[test]
    fn uses_conda_forge_when_debian_has_no_9_7() {
        for sid in [
            records(&[("", "10.1.0-1")]),
            records(&[("", "9.70.0-1")]),
            String::new(),
        ] {
            assert_eq!(select(&sid, true).unwrap(), Source::CondaForge);
        }
    }

    #[test]
    fn uses_the_closest_debian_series_without_micromamba() {
        let sid = [("-8.4", "8.4.9-1"), ("", "26.7.0-1"), ("-10.1", "10.1.0-1")];
        assert_eq!(select(&records(&sid), false).unwrap(), debian("-10.1"));
        assert_eq!(select(&records(&sid[..1]), false).unwrap(), debian("-8.4"));
    }

    #[test]
    fn fails_without_a_usable_package() {
        for sid in [
            records(&[("-8.0", "8.0.40-1")]),
            records(&[("", "x")]),
            String::new(),
        ] {
            assert!(matches!(
                select(&sid, false),
                Err(ImageError::NoMysqlPackage)
            ));
        }
    }
}
