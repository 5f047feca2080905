//! Admission policies hold the checks of a MySQLCluster that CRD rules cannot express.

/// The expressions of a ValidatingAdmissionPolicy.
#[derive(Clone, Debug)]
pub struct AdmissionPolicy {
    /// Selects the requests to validate.
    pub match_condition: &'static str,
    /// Names and expressions. Each may use the preceding ones.
    pub variables: Vec<(&'static str, String)>,
    /// The API server reports the first rule that fails.
    pub rules: Vec<AdmissionRule>,
}

/// A validation of an [`AdmissionPolicy`].
#[derive(Clone, Debug)]
pub struct AdmissionRule {
    /// True for a valid resource.
    pub expression: String,
    /// Names the invalid fields.
    pub message_expression: String,
    /// Used if the evaluated message has a line break or exceeds 5 KiB.
    pub message: String,
}
