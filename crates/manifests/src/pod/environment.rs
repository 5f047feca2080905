//! Gives a Pod that runs a temporary mysqld the environment of the instances, together with the
//! files that it or a setting may name: a time zone, a preloaded library, a dictionary.
//!
//! The Pod runs beside the instances, possibly on another node. It must not write to their files,
//! or wait for a volume that is attached to their nodes.

use std::path::Path;

use api::PodTemplate;
use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, EnvVar, PodSpec, Volume, VolumeMount,
};

use super::customization::with_default_security;
use super::non_empty;

/// Contains the mount points of the store and the scratch volume.
const JOB_DIRECTORY: &str = "/var/lib/katazuke";

/// How another Pod can use a volume of the instances.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sharing {
    /// Each Pod gets its own copy.
    Copy,
    /// All Pods see the same files.
    ReadOnly,
    /// It may attach to only one node, or depend on the instances' ServiceAccount.
    Never,
}

fn sharing(volume: &Volume) -> Sharing {
    let is_per_pod = volume.config_map.is_some()
        || volume.secret.is_some()
        || volume.projected.is_some()
        || volume.downward_api.is_some()
        || volume.image.is_some()
        || volume.empty_dir.is_some();
    if is_per_pod {
        Sharing::Copy
    } else if volume.host_path.is_some() || volume.nfs.is_some() {
        Sharing::ReadOnly
    } else {
        Sharing::Never
    }
}

/// Sets the variables of the mysqld container on `container`.
pub(crate) fn inherit_variables(container: &mut Container, template: &PodTemplate) {
    // Server-side apply rejects a repeated name. In a Pod, the last one wins.
    let is_last = |(index, variable): &(usize, &EnvVar)| {
        let mut later = template.env.iter().skip(index + 1);
        later.all(|it| it.name != variable.name)
    };
    let variables = template.env.iter().enumerate().filter(is_last);
    container.env = non_empty(variables.map(|(_, it)| for_own_container(it)).collect());
    container.env_from = non_empty(template.env_from.clone());
}

/// Adds the variables and mounts to `container`, and what the mounts need to `spec`.
pub(crate) fn inherit(spec: &mut PodSpec, container: &mut Container, template: &PodTemplate) {
    inherit_variables(container, template);
    let mut mounts = Vec::new();
    for mount in &template.volume_mounts {
        if !Path::new(&mount.mount_path).starts_with(JOB_DIRECTORY) {
            mounts.extend(add_volume(spec, &container.name, mount, template));
        }
    }
    container
        .volume_mounts
        .get_or_insert_default()
        .extend(mounts);
    for original in &template.init_containers {
        if !prepares_files(original, template) {
            continue;
        }
        let mut init = with_default_security(original);
        if init.name == container.name {
            init.name.push_str("-init");
        }
        init.env = init
            .env
            .map(|all| all.iter().map(for_own_container).collect());
        let mounts = original
            .volume_mounts
            .iter()
            .flatten()
            .filter_map(|it| add_volume(spec, &container.name, it, template));
        init.volume_mounts = Some(mounts.collect());
        init.resources.clone_from(&container.resources);
        spec.init_containers.get_or_insert_default().push(init);
    }
}

/// Whether an init container fills an emptyDir of mysqld, and can do so outside an instance.
fn prepares_files(init: &Container, template: &PodTemplate) -> bool {
    let mounts = init.volume_mounts.iter().flatten();
    let mut volumes = mounts.map(|it| template.volumes.iter().find(|own| own.name == it.name));
    let is_read_by_mysqld = |volume: &Volume| {
        let mut mounts = template.volume_mounts.iter();
        volume.empty_dir.is_some() && mounts.any(|mount| mount.name == volume.name)
    };
    init.restart_policy.is_none()
        && init.volume_devices.is_none()
        // It may use a workload identity, which other Pods do not have.
        && template.service_account_name.is_none()
        && template.automount_service_account_token != Some(true)
        && volumes.clone().flatten().any(is_read_by_mysqld)
        && volumes.all(|volume| volume.is_some_and(|it| sharing(it) == Sharing::Copy))
}

/// Adds the volume of `mount` under a name that none of Katazuke's volumes has, and returns the
/// mount for it. A directory that cannot be shared is empty, so that settings can still name it.
fn add_volume(
    spec: &mut PodSpec,
    container: &str,
    mount: &VolumeMount,
    template: &PodTemplate,
) -> Option<VolumeMount> {
    let mut numbered = template.volumes.iter().enumerate();
    let (index, source) = numbered.find(|(_, volume)| volume.name == mount.name)?;
    let mut volume = source.clone();
    let mut mount = mount.clone();
    match sharing(source) {
        Sharing::Copy => refer_to_container(&mut volume, container),
        Sharing::ReadOnly => mount.read_only = Some(true),
        // The mount may be a file, or hide files of the image.
        Sharing::Never if mount.sub_path.is_some() || mount.read_only == Some(true) => return None,
        Sharing::Never => {
            volume = Volume {
                empty_dir: Some(EmptyDirVolumeSource::default()),
                ..Volume::default()
            };
        }
    }
    volume.name = format!("user-{index}");
    mount.name.clone_from(&volume.name);
    let volumes = spec.volumes.get_or_insert_default();
    if !volumes.contains(&volume) {
        volumes.push(volume);
    }
    Some(mount)
}

/// The kubelet does not start a Pod that refers to the resources of a missing container.
fn for_own_container(variable: &EnvVar) -> EnvVar {
    let mut variable = variable.clone();
    // The API server omits an empty value, which would look like another manager's change.
    variable.value.take_if(|value| value.is_empty());
    let source = variable.value_from.as_mut();
    if let Some(selector) = source.and_then(|source| source.resource_field_ref.as_mut()) {
        selector.container_name = None;
    }
    variable
}

/// Like [`for_own_container`], for the files of the downward API.
fn refer_to_container(volume: &mut Volume, container: &str) {
    let direct = volume.downward_api.iter_mut().map(|it| &mut it.items);
    let projected = volume
        .projected
        .iter_mut()
        .flat_map(|it| it.sources.iter_mut().flatten())
        .filter_map(|it| Some(&mut it.downward_api.as_mut()?.items));
    for file in direct.chain(projected).flatten().flatten() {
        if let Some(selector) = &mut file.resource_field_ref {
            selector.container_name = Some(container.to_owned());
        }
    }
}
