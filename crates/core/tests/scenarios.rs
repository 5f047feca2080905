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

const LINE: &str = "\n---\n";

fn files() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios");
    let mut files: Vec<PathBuf> = std::fs::read_dir(&folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    files
}

fn outcome(given: &str) -> String {
    let observed = notation::observed(given).unwrap_or_else(|error| panic!("{error}\n{given}"));
    let judgement = judge(&observed);
    let plan = plan(&observed, &judgement);
    format!(
        "{}: {}\n{}",
        judgement.situation.word(),
        judgement.why,
        notation::plan("shop", &plan)
    )
}

#[test]
fn every_scenario_is_judged_and_planned_as_its_file_says() {
    let files = files();
    assert!(
        files.len() >= 30,
        "only {} scenario files were found",
        files.len()
    );
    let mut wrong = String::new();
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let name = file.file_name().unwrap().to_string_lossy().into_owned();
        assert!(
            text.starts_with("# "),
            "{name} must start with a comment that describes the scenario"
        );
        let (given, expected) = text.split_once(LINE).unwrap_or((text.trim_end(), ""));
        let found = outcome(given);
        if std::env::var_os("KATAZUKE_UPDATE_SCENARIOS").is_some() {
            std::fs::write(&file, format!("{given}{LINE}{found}")).unwrap();
        } else if found != expected {
            wrong = format!("{wrong}\n{name}: expected\n{expected}found\n{found}");
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn a_word_that_is_not_known_is_refused() {
    let error =
        notation::observed("spec: replicas=3\nshop-0: running=a exceuted=a:1-5").unwrap_err();
    assert_eq!(error.to_string(), "line 2: unknown keyword `exceuted`");
}

/// A printed snapshot must represent everything that the scenario specifies.
#[test]
fn every_scenario_that_is_printed_and_read_again_is_the_same() {
    for file in files() {
        let text = std::fs::read_to_string(&file).unwrap();
        let (given, _) = text.split_once(LINE).unwrap();
        let observed = notation::observed(given).unwrap();
        let printed = notation::picture(&observed);
        let again = notation::observed(&printed);
        let again = again.unwrap_or_else(|error| panic!("{error}\n{printed}"));
        assert_eq!(again, observed, "{}:\n{printed}", file.display());
    }
}
