//! Classifies API requests by whether the watch cache may serve them.

use http::{Method, Uri};

/// The consistency class of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Asked {
    /// A watch: told by the watch cache, however far behind that is.
    Watch,
    /// A list or get "at any version" or "not older than": from the watch cache.
    Cached,
    /// A list of what is there now. It is no part of the past.
    ListNow,
    /// One object as it is now, by quorum.
    GetNow,
    /// Anything that may change something.
    Write,
}

/// Classifies a request by method, path and query, as the API server does.
pub(super) fn asked(method: &Method, uri: &Uri) -> Asked {
    if method != Method::GET && method != Method::HEAD {
        return Asked::Write;
    }
    let query = uri.query().unwrap_or_default();
    let value = |name: &str| {
        let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
    };
    if value("watch").is_some_and(|value| value == "true" || value == "1") {
        return Asked::Watch;
    }
    let any_version = value("resourceVersion").is_some_and(|version| !version.is_empty());
    let exact = value("resourceVersionMatch") == Some("Exact");
    // The next page of a list is of the version that the first had.
    let paged = value("continue").is_some_and(|page| !page.is_empty());
    match (any_version && !exact && !paged, is_list(uri.path())) {
        (true, _) => Asked::Cached,
        (false, true) => Asked::ListNow,
        (false, false) => Asked::GetNow,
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

    fn of(method: &Method, uri: &str) -> Asked {
        asked(method, &uri.parse().unwrap())
    }

    #[test]
    fn a_watch_and_what_names_any_version_may_be_old() {
        let pods = "/api/v1/pods?labelSelector=a%3Db";
        for watch in ["watch=true", "watch=1", "resourceVersion=7&watch=true"] {
            assert_eq!(of(&Method::GET, &format!("{pods}&{watch}")), Asked::Watch);
        }
        for cached in [
            "resourceVersion=0",
            "resourceVersion=0&limit=500",
            "resourceVersion=7&resourceVersionMatch=NotOlderThan",
        ] {
            let asked = of(&Method::GET, &format!("{pods}&{cached}"));
            assert_eq!(asked, Asked::Cached, "{cached}");
        }
        let one = "/api/v1/namespaces/db/pods/shop-0?resourceVersion=0";
        assert_eq!(of(&Method::GET, one), Asked::Cached);
    }

    #[test]
    fn what_is_read_by_quorum_is_never_old() {
        for list in [
            "/api/v1/pods",
            "/api/v1/namespaces",
            "/api/v1/namespaces/db/pods?limit=500",
            "/apis/mysql.katazuke.dev/v1alpha1/mysqlclusters?resourceVersion=",
            "/api/v1/pods?resourceVersion=7&resourceVersionMatch=Exact",
            "/api/v1/pods?resourceVersion=7&continue=abc",
        ] {
            assert_eq!(of(&Method::GET, list), Asked::ListNow, "{list}");
        }
        for get in [
            "/api/v1/namespaces/db/pods/shop-0",
            "/api/v1/namespaces/db",
            "/api/v1/nodes/one",
            "/apis/apps/v1/namespaces/db/deployments/a/status",
            "/readyz",
            "/version?watch=false",
        ] {
            assert_eq!(of(&Method::GET, get), Asked::GetNow, "{get}");
        }
    }

    #[test]
    fn whatever_may_change_something_goes_through_whatever_it_names() {
        for method in [Method::POST, Method::PUT, Method::PATCH, Method::DELETE] {
            assert_eq!(
                of(&method, "/api/v1/pods?resourceVersion=0&watch=true"),
                Asked::Write
            );
        }
    }
}
