//! Interprets the errors of the Kubernetes API.

/// Classifies an error by its HTTP status code.
pub trait ApiStatus {
    /// Returns `None` if the error is not a response of the API server.
    fn status_code(&self) -> Option<u16>;

    fn is_forbidden(&self) -> bool {
        self.status_code() == Some(403)
    }

    fn is_not_found(&self) -> bool {
        self.status_code() == Some(404)
    }

    /// A precondition failed, another manager owns a field, or the object already exists.
    fn is_conflict(&self) -> bool {
        self.status_code() == Some(409)
    }

    /// The object was created, modified or deleted after the caller or its cache read it.
    fn is_stale(&self) -> bool {
        self.is_not_found() || self.is_conflict()
    }

    /// Validation, an admission policy, a quota or RBAC refused a write.
    fn is_rejected(&self) -> bool {
        matches!(self.status_code(), Some(400 | 403 | 422))
    }
}

impl ApiStatus for kube::Error {
    fn status_code(&self) -> Option<u16> {
        let Self::Api(status) = self else {
            return None;
        };
        Some(status.code)
    }
}

/// Turns an error that [`ApiStatus::is_stale`] into `None`.
pub fn unless_stale<T, E: ApiStatus>(result: Result<T, E>) -> Result<Option<T>, E> {
    match result {
        Err(error) if error.is_stale() => Ok(None),
        result => result.map(Some),
    }
}
