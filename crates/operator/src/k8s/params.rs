//! The parameters of write requests.

use kube::ResourceExt;
use kube::api::{DeleteParams, PatchParams, PostParams, Preconditions};
use manifests::FieldManager;

/// Names the field manager, for a patch of any type.
pub(crate) fn patch_params(manager: FieldManager) -> PatchParams {
    PatchParams::apply(manager.name())
}

pub(crate) fn post_params(manager: FieldManager) -> PostParams {
    PostParams {
        field_manager: Some(manager.name().to_owned()),
        dry_run: false,
    }
}

pub(crate) fn delete_if_unchanged(object: &impl ResourceExt) -> DeleteParams {
    DeleteParams::default().preconditions(Preconditions {
        uid: object.uid(),
        resource_version: object.resource_version(),
    })
}

pub(crate) fn delete_if_same_uid(object: &impl ResourceExt) -> DeleteParams {
    DeleteParams::default().preconditions(Preconditions {
        uid: object.uid(),
        resource_version: None,
    })
}
