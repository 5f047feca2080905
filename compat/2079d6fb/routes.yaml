# Method, path, request body, and the status from a process without Kubernetes or mysqld.
operator:
- [GET, /livez, null, 200]
- [GET, /readyz, null, 503]
- [GET, /metrics, null, 200]
operator-explain:
- [GET, /clusters/db/shop, null, 409]
- [GET, /log-level, null, 200]
- [PUT, /log-level, {filter: debug, seconds: 60}, 200]
- [DELETE, /log-level, null, 200]
gameday:
- [GET, /livez, null, 200]
- [GET, /readyz, null, 200]
- [GET, /metrics, null, 200]
agent-probes:
- [GET, /startupz, null, 200]
- [GET, /livez, null, 200]
- [GET, /readyz, null, 503]
- [GET, /metrics, null, 200]
agent-for-operator:
- [GET, /v1/watch, null, 200]
- [POST, /v1/order, {}, 200]
- [POST, /v1/trial, {}, 409]
- [POST, /v1/hosts, {}, 200]
- [POST, /v1/expedite, {}, 200]
- [POST, /v1/sql-objects, {}, 400]
- [POST, /v1/upgrade-check, {}, 400]
- [POST, /v1/comparison-settings, {every_seconds: null, load_percent: 5}, 200]
- [POST, /v1/harmless-objects, [shop.audit_*], 200]
- [POST, /v1/application-settings, {grace_period_seconds: 300}, 200]
agent-for-peers:
- [POST, /v1/peer, {}, 409]
- [POST, /v1/hot-pages, {cluster_uid: test, pages_max: 1}, 409]
- [POST, /v1/peer-comparison, {cluster_uid: other, action: Load}, 409]
agent-for-gameday:
- [POST, /v1/faults, {kind: Look}, 200]
agent-for-proxies:
- [GET, /v1/proxy/watch, null, 200]
- [POST, /v1/proxy/held, {stream: 1, hold: 2}, 409]
- [POST, /v1/proxy/restricted-users, null, 409]
- [POST, /v1/proxy/variables, null, 409]
- [POST, /v1/proxy/connection, 1, 409]
- [POST, /v1/proxy/account, {user: shop}, 409]
- [POST, /v1/proxy/inspect, {connections: [1], with_user_variables: []}, 409]
- [POST, /v1/proxy/progress, {stream: 1, preparation: 2, stage: Save, is_complete: true}, 200]
