# Method, path, request body, and the status from a process without Kubernetes or mysqld.
agent-for-operator:
- [POST, /v1/upgrade-check, {}, 400]
agent-for-proxies:
- [GET, /v1/proxy/watch, null, 200]
- [POST, /v1/proxy/held, {stream: 1, hold: 2}, 409]
- [POST, /v1/proxy/restricted-users, null, 409]
- [POST, /v1/proxy/variables, null, 409]
- [POST, /v1/proxy/connection, 1, 409]
