//! Generates the kustomizations of `deploy/`. Their file names have no extension, so that
//! `kubectl apply --filename deploy/` ignores them.

use std::path::Path;

use manifests::InstallFile;
use serde_json::{Value, json};
use testbed::image::KATAZUKE;

use super::{GAME_DAYS_DIR, GenerateError, GeneratedFile, manifest_file};

const CONFIGURATION: &str = "kustomizeconfig";

pub(super) fn files() -> Result<Vec<GeneratedFile>, GenerateError> {
    let mut operator = kustomization(&manifests::install(KATAZUKE)?);
    operator["configurations"] = json!([CONFIGURATION]);
    // Makes an overlay's `images` also change KATAZUKE_IMAGE.
    let path = "spec/template/spec/containers[]/env[]/value";
    let configuration = json!({"images": [{"kind": "Deployment", "path": path}]});
    let game_days = kustomization(&manifests::game_days::install(KATAZUKE)?);
    let deploy = Path::new("deploy");
    Ok(vec![
        manifest_file(&deploy.join("Kustomization"), &[operator])?,
        manifest_file(&deploy.join(CONFIGURATION), &[configuration])?,
        manifest_file(
            &Path::new(GAME_DAYS_DIR).join("Kustomization"),
            &[game_days],
        )?,
    ])
}

fn kustomization(files: &[InstallFile]) -> Value {
    json!({
        "apiVersion": "kustomize.config.k8s.io/v1beta1",
        "kind": "Kustomization",
        "resources": files.iter().map(|file| file.name).collect::<Vec<_>>(),
    })
}
