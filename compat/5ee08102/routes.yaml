# Method, path, request body, and the status from a process without Kubernetes or mysqld.
agent-for-operator:
- [POST, /v1/comparison-settings, {every_seconds: null, load_percent: 5}, 200]
- [POST, /v1/harmless-objects, [shop.audit_*], 200]
agent-for-peers:
- [POST, /v1/hot-pages, {cluster_uid: test, pages_max: 1}, 409]
- [POST, /v1/peer-comparison, {cluster_uid: other, action: Load}, 409]
agent-for-proxies:
- [POST, /v1/proxy/account, {user: shop}, 409]
- [POST, /v1/proxy/inspect, {connections: [1], with_user_variables: []}, 409]
- [POST, /v1/proxy/progress, {stream: 1, preparation: 2, stage: Save, is_complete: true}, 200]
