//! `backup list`: shows what a store can restore, without Kubernetes.

use crate::{
    catalog::{Catalog, find_clusters},
    error::BackupError,
    exactness::describe_period,
    format::{ClusterName, ROOT, segment::SegmentHeader},
    options::ListOptions,
    store::Store,
};

pub async fn list(options: &ListOptions) -> Result<String, BackupError> {
    let root = Store::open(&options.store)?;
    let names = match &options.cluster {
        Some(text) => vec![ClusterName::parse(text)?],
        None => all_names(&root).await?,
    };
    let mut lines = Vec::new();
    for name in &names {
        for cluster in find_clusters(&root, name).await? {
            lines.push(format!("Cluster {cluster}"));
            let details = describe_cluster(&root.child(&cluster.directory())).await?;
            lines.extend(details.iter().map(|line| format!("  {line}")));
        }
    }
    if lines.is_empty() {
        lines.push(format!("No backups found in {}.", root.url()));
    }
    Ok(lines.join("\n") + "\n")
}

async fn all_names(root: &Store) -> Result<Vec<ClusterName>, BackupError> {
    let mut names = Vec::new();
    for namespace in root.directories(ROOT).await? {
        for name in root.directories(&format!("{ROOT}/{namespace}")).await? {
            names.extend(ClusterName::parse(&format!("{namespace}/{name}")));
        }
    }
    Ok(names)
}

async fn describe_cluster(store: &Store) -> Result<Vec<String>, BackupError> {
    let catalog = Catalog::read(store).await?;
    let mut lines = Vec::new();
    match catalog.read_archive_end(store).await {
        Ok(end) => {
            let window = catalog.describe_window(store, end.as_ref()).await;
            lines.push(format!("{window}."));
            for period in catalog.inexact_periods(end.as_ref()) {
                let times = describe_period(&period);
                lines.push(format!("Inexact {times}, because {}.", period.cause));
            }
            if let Some(end) = &end {
                lines.extend(describe_keys(store, &catalog, end).await?);
            }
        }
        Err(error @ BackupError::Damaged { .. }) => lines.push(format!("Damaged: {error}")),
        Err(error) => return Err(error),
    }
    for backup in catalog.backups.iter().rev() {
        let verification = match &backup.verification {
            None => "not verified",
            Some(_) if backup.is_verified() => "verified",
            Some(_) => "verification failed",
        };
        let inexact = catalog
            .difference_in_backup(backup)
            .map_or("", |_| ", inexact");
        let manifest = &backup.manifest;
        let key = manifest
            .keys
            .first()
            .map_or_else(String::new, |it| format!("  key {}", it.escape_debug()));
        let tenths = manifest
            .size_bytes
            .saturating_mul(10)
            .saturating_add(1 << 19)
            >> 20;
        lines.push(format!(
            "{}  {}  MySQL {}  {}.{} MiB  {verification}{inexact}  {}{key}",
            manifest.id,
            manifest.taken_at,
            manifest.mysql_version,
            tenths / 10,
            tenths % 10,
            manifest.name.escape_debug(),
        ));
    }
    lines.extend(catalog.damaged.values().map(|it| format!("Damaged: {it}")));
    Ok(lines)
}

/// Says which keys are needed and, if the command has keys, what they can restore.
async fn describe_keys(
    store: &Store,
    catalog: &Catalog,
    end: &SegmentHeader,
) -> Result<Vec<String>, BackupError> {
    let identities = store.identities().await?;
    let first_segment = catalog.start_of_stored_key_history(store, end).await?;
    let used = catalog.keys_in_use(end, first_segment);
    let mut lines = Vec::new();
    let mut has_missing_key = false;
    for keys in used.iter().filter(|it| !it.is_plaintext()) {
        let age = if **keys == end.keys {
            "The newest"
        } else {
            "Other"
        };
        let is_missing = !identities.0.is_empty() && !identities.can_decrypt(keys);
        let note = if is_missing { ", which is missing" } else { "" };
        lines.push(format!("{age} data is encrypted with {keys}{note}."));
        has_missing_key |= is_missing;
    }
    if !lines.is_empty() && used.iter().any(|it| it.is_plaintext()) {
        lines.push("Some data is not encrypted.".to_owned());
    }
    if has_missing_key {
        let from = catalog.decryptable(end, &identities).restorable_from(end);
        lines.push(match from {
            Some(time) => format!("The supplied keys restore the times from {time} on."),
            None => "The supplied keys cannot restore the latest transactions.".to_owned(),
        });
    }
    Ok(lines)
}
