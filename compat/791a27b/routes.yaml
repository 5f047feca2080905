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
agent-for-peers:
- [POST, /v1/peer, {}, 409]
agent-for-gameday:
- [POST, /v1/faults, {kind: Look}, 200]
