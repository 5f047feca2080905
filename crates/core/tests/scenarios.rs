//! Each file in tests/scenarios has a cluster snapshot above `---`, and the expected situation and
//! plan below it. `KATAZUKE_UPDATE_SCENARIOS=1` regenerates the expectations; review the diff
//! before committing.

#![expect(clippy::unwrap_used, clippy::panic, reason = "tests panic on failure")]
#![expect(
    clippy::disallowed_methods,
    reason = "the scenarios are files; the library itself does no I/O"
)]

use std::path::{Path, PathBuf};

use katazuke_core::{judge, notation, plan};

const SEPARATOR: &str = "\n---\n";

fn scenario_files() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios");
    let mut files: Vec<PathBuf> = std::fs::read_dir(&folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    files
}

fn outcome(given: &str) -> String {
    let observed =
        notation::parse_snapshot(given).unwrap_or_else(|error| panic!("{error}\n{given}"));
    let judgement = judge(&observed);
    let plan = plan(&observed, &judgement);
    format!(
        "{}: {}\n{}",
        judgement.situation.as_str(),
        judgement.why,
        notation::format_plan("shop", &plan)
    )
}

#[test]
fn scenarios_match_expected_situation_and_plan() {
    let files = scenario_files();
    assert!(
        files.len() >= 30,
        "only {} scenario files were found",
        files.len()
    );
    let mut mismatches = String::new();
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let name = file.file_name().unwrap().to_string_lossy().into_owned();
        assert!(
            text.starts_with("# "),
            "{name} must start with a comment that describes the scenario"
        );
        let (given, expected) = text.split_once(SEPARATOR).unwrap_or((text.trim_end(), ""));
        let found = outcome(given);
        if std::env::var_os("KATAZUKE_UPDATE_SCENARIOS").is_some() {
            std::fs::write(&file, format!("{given}{SEPARATOR}{found}")).unwrap();
        } else if found != expected {
            mismatches = format!("{mismatches}\n{name}: expected\n{expected}found\n{found}");
        }
    }
    assert!(mismatches.is_empty(), "{mismatches}");
}

#[test]
fn rejects_unknown_keyword() {
    let error =
        notation::parse_snapshot("spec: replicas=3\nshop-0: running=a exceuted=a:1-5").unwrap_err();
    assert_eq!(error.to_string(), "line 2: unknown keyword `exceuted`");
}

/// A printed snapshot must represent everything that the scenario specifies.
#[test]
fn scenarios_round_trip_through_notation() {
    for file in scenario_files() {
        let text = std::fs::read_to_string(&file).unwrap();
        let (given, _) = text.split_once(SEPARATOR).unwrap();
        let observed = notation::parse_snapshot(given).unwrap();
        let printed = notation::format_snapshot(&observed);
        let reparsed = notation::parse_snapshot(&printed);
        let reparsed = reparsed.unwrap_or_else(|error| panic!("{error}\n{printed}"));
        assert_eq!(reparsed, observed, "{}:\n{printed}", file.display());
    }
}
