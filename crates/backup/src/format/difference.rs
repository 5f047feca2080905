//! `differences/<id>.json` records that an instance differed from the others. These objects are
//! never deleted, because they are few and a manifest can refer to them.

use wire::backup::{DifferenceCause, InstanceDifference};
use wire::comparison::DifferenceKind;

use super::encode;
use crate::{error::BackupError, store::Store, util::sha256};

pub(crate) const DIFFERENCE_DIR: &str = "differences";

pub(crate) fn difference_key(id: &str) -> String {
    format!("{DIFFERENCE_DIR}/{id}.json")
}

/// Leaves out `equal_at`, which the operator no longer knows after the next comparison.
pub(crate) fn difference_id(difference: &InstanceDifference) -> Result<String, BackupError> {
    let identity = (&difference.server, &difference.object, &difference.cause);
    let hash = sha256(&encode(&identity)?);
    Ok(format!("{}-{hash:.16}", difference.found_at))
}

/// Creates the objects that the store lacks.
pub(crate) async fn record(
    store: &Store,
    differences: &[InstanceDifference],
) -> Result<(), BackupError> {
    for difference in differences {
        let key = difference_key(&difference_id(difference)?);
        if !store.exists(&key).await? {
            store.create(&key, encode(difference)?.into()).await?;
        }
    }
    Ok(())
}

/// Stands in for a damaged object, which could have applied to any earlier backup.
pub(crate) fn unreadable(id: &str) -> InstanceDifference {
    InstanceDifference {
        server: String::new(),
        object: format!("what the damaged object {} names", difference_key(id)),
        kind: DifferenceKind::Rows,
        found_at: 0,
        equal_at: None,
        cause: DifferenceCause::Unknown,
    }
}
