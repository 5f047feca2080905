//! Finds test files that never run. In a crate with `tests/main.rs`, Cargo builds no other file.

use super::Finding;
use super::tree::{File, SourceTree};

pub(super) fn check(file: &File, tree: &SourceTree) -> Option<Finding> {
    let folder = file.path.parent().filter(|it| it.ends_with("tests"))?;
    let main = tree.text(&folder.join("main.rs")).ok()?;
    let name = file.path.file_stem()?.to_str()?;
    (name != "main" && !main.contains(&format!("mod {name};")))
        .then(|| Finding::new(&file.path, None, "never runs; declare it in tests/main.rs"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_only_an_undeclared_file() {
        let mut tree = SourceTree::default();
        for path in [
            "a/tests/main.rs",
            "a/tests/x.rs",
            "a/tests/y.rs",
            "b/tests/y.rs",
        ] {
            tree.add(path, "mod x;");
        }
        let found = tree.text_files().filter_map(|it| check(it, &tree));
        let paths: Vec<_> = found.map(|it| it.path).collect();
        assert_eq!(paths, [std::path::Path::new("a/tests/y.rs")]);
    }
}
