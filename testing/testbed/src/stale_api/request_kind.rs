//! Classifies API requests by whether the watch cache may serve them.

use http::{Method, Uri};

/// The consistency class of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    /// A watch: told by the watch cache, however far behind that is.
    Watch,
    /// A list or get "at any version" or "not older than": from the watch cache.
    Cached,
    /// A list of what is there now. It is no part of the past.
    ConsistentList,
    /// One object as it is now, by quorum.
    ConsistentGet,
    /// Anything that may change something.
    Write,
}

/// Classifies a request by method, path and query, as the API server does.
pub(super) fn classify_request(method: &Method, uri: &Uri) -> RequestKind {
    if method != Method::GET && method != Method::HEAD {
        return RequestKind::Write;
    }
    let query = uri.query().unwrap_or_default();
    let value = |name: &str| {
        let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
    };
    if value("watch").is_some_and(|value| value == "true" || value == "1") {
        return RequestKind::Watch;
    }
    let any_version = value("resourceVersion").is_some_and(|version| !version.is_empty());
    let exact = value("resourceVersionMatch") == Some("Exact");
    // The next page of a list is of the version that the first had.
    let paged = value("continue").is_some_and(|page| !page.is_empty());
    match (any_version && !exact && !paged, is_list(uri.path())) {
        (true, _) => RequestKind::Cached,
        (false, true) => RequestKind::ConsistentList,
        (false, false) => RequestKind::ConsistentGet,
    }
}

/// `/api/v1/pods`, `/apis/<group>/<version>/namespaces/<namespace>/<resource>`.
fn is_list(path: &str) -> bool {
    let mut parts = path.split('/').filter(|part| !part.is_empty());
    let rest: Vec<&str> = match parts.next() {
        Some("api") => parts.skip(1).collect(),
        Some("apis") => parts.skip(2).collect(),
        Some(_) | None => return false,
    };
    matches!(rest.as_slice(), [_] | ["namespaces", _, _])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classify(method: &Method, uri: &str) -> RequestKind {
        classify_request(method, &uri.parse().unwrap())
    }

    #[test]
    fn classifies_watches_and_cached_reads() {
        let pods = "/api/v1/pods?labelSelector=a%3Db";
        for watch in ["watch=true", "watch=1", "resourceVersion=7&watch=true"] {
            assert_eq!(
                classify(&Method::GET, &format!("{pods}&{watch}")),
                RequestKind::Watch
            );
        }
        for cached in [
            "resourceVersion=0",
            "resourceVersion=0&limit=500",
            "resourceVersion=7&resourceVersionMatch=NotOlderThan",
        ] {
            let asked = classify(&Method::GET, &format!("{pods}&{cached}"));
            assert_eq!(asked, RequestKind::Cached, "{cached}");
        }
        let one = "/api/v1/namespaces/db/pods/shop-0?resourceVersion=0";
        assert_eq!(classify(&Method::GET, one), RequestKind::Cached);
    }

    #[test]
    fn classifies_consistent_reads() {
        for list in [
            "/api/v1/pods",
            "/api/v1/namespaces",
            "/api/v1/namespaces/db/pods?limit=500",
            "/apis/mysql.katazuke.dev/v1alpha1/mysqlclusters?resourceVersion=",
            "/api/v1/pods?resourceVersion=7&resourceVersionMatch=Exact",
            "/api/v1/pods?resourceVersion=7&continue=abc",
        ] {
            assert_eq!(
                classify(&Method::GET, list),
                RequestKind::ConsistentList,
                "{list}"
            );
        }
        for get in [
            "/api/v1/namespaces/db/pods/shop-0",
            "/api/v1/namespaces/db",
            "/api/v1/nodes/one",
            "/apis/apps/v1/namespaces/db/deployments/a/status",
            "/readyz",
            "/version?watch=false",
        ] {
            assert_eq!(
                classify(&Method::GET, get),
                RequestKind::ConsistentGet,
                "{get}"
            );
        }
    }

    #[test]
    fn classifies_writes_regardless_of_query() {
        for method in [Method::POST, Method::PUT, Method::PATCH, Method::DELETE] {
            assert_eq!(
                classify(&method, "/api/v1/pods?resourceVersion=0&watch=true"),
                RequestKind::Write
            );
        }
    }
}
