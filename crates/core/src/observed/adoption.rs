//! What is known about the PVCs of earlier clusters with the same name (R4).

/// The PVCs of earlier clusters, and the state of the `adopt-volumes` annotation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AdoptionFacts {
    /// A PVC that is not adopted has held an instance's data.
    pub has_foreign_data: bool,
    /// Why the annotation is ignored, if it is.
    pub ignored: Option<IgnoredAdoption>,
}

/// Why the `adopt-volumes` annotation has no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IgnoredAdoption {
    /// The value is not a UID.
    Malformed,
    /// The value is the cluster's own UID.
    OwnUid,
    /// No PVC has that UID in its label.
    NoPvcs,
    /// The cluster has an HA record that does not use those PVCs.
    HasRecord,
}
