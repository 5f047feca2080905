//! The examples in the documentation.

use std::path::{Path, PathBuf};

use fixtures::code_blocks_in;
use serde::Deserialize;
use serde_json::Value;
use testbed::host::{project_root, read};

use crate::panic_with;

/// The Markdown files in the repository's root and anywhere below `docs`, sorted.
pub fn documentation_pages() -> Vec<PathBuf> {
    let list = |folder: &Path| folder.read_dir().unwrap().map(|it| it.unwrap().path());
    let mut paths: Vec<PathBuf> = list(&project_root()).collect();
    let mut folders = vec![project_root().join("docs")];
    while let Some(folder) = folders.pop() {
        folders.extend(list(&folder).filter(|path| path.is_dir()));
        paths.extend(list(&folder));
    }
    paths.retain(|path| path.extension() == Some("md".as_ref()));
    paths.sort();
    paths
}

/// The Katazuke resources in the YAML blocks of the documentation, with their pages.
pub fn documented_resources() -> Vec<(PathBuf, Value)> {
    let mut resources = Vec::new();
    for page in documentation_pages() {
        for yaml in code_blocks_in(&read(&page).unwrap(), "yaml") {
            for document in serde_yaml_ng::Deserializer::from_str(yaml) {
                let resource = Value::deserialize(document)
                    .unwrap_or_else(|error| panic_with(&format!("{}: {error}", page.display())));
                let is_ours = |api_version: &str| api_version.starts_with(api::GROUP);
                // A `spec` fragment is included, and fails: it cannot be validated.
                let is_fragment = resource["spec"].is_object();
                if resource["apiVersion"].as_str().map_or(is_fragment, is_ours) {
                    resources.push((page.clone(), resource));
                }
            }
        }
    }
    resources
}
