//! Checks the quorum of semi-sync replicas.

use katazuke_core::replication::semisync::fencing_quorum;
use katazuke_core::{Record, Version};

/// Every fencing proof depends on this quorum (fo-2).
#[test]
fn unverified_adoption_has_no_fencing_quorum() {
    let quorum = |adopted| {
        fencing_quorum(&Record {
            k: 1,
            adopted,
            ..Record::default()
        })
    };
    assert_eq!(
        (quorum(None), quorum(Some(Version(1_009)))),
        (Some(0), None)
    );
}
