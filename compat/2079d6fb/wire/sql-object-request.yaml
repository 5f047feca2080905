- cluster_uid: example-cluster-uid
  name: reports
  operation: {kind: CheckWritable}
  owner: example-uid
- cluster_uid: example-cluster-uid
  name: reports
  operation: {kind: CheckPassword, password: example}
  owner: example-uid
- cluster_uid: example-cluster-uid
  name: reports
  operation:
    adopt: true
    discard_old_password: true
    global_privileges: [PROCESS]
    grants:
    - database: shop
      privileges: [SELECT]
      table: orders
    kind: EnsureUser
    max_connections: 5
    password: new
    published_password: old
    require_tls: true
  owner: example-uid
- cluster_uid: example-cluster-uid
  name: reports
  operation: {kind: DropUser}
  owner: example-uid
- cluster_uid: example-cluster-uid
  name: reports
  operation:
    adopt: true
    character_set: utf8mb4
    collation: utf8mb4_bin
    init_attempt: 1
    init_script: {is_secret: true, text: DO 1}
    kind: EnsureDatabase
  owner: example-uid
- cluster_uid: example-cluster-uid
  name: reports
  operation: {kind: DropDatabase}
  owner: example-uid
- cluster_uid: example-cluster-uid
  name: reports
  operation:
    adopt: true
    discard_old_password: true
    global_privileges: [SELECT, SHOW VIEW]
    grants:
    - database: tenant%
      pattern: true
      privileges: [SELECT]
      table: null
    kind: EnsureExtendedUser
    max_connections: 5
    password: new
    published_password: old
    require_tls: true
  owner: example-uid
- cluster_uid: example-cluster-uid
  name: reports
  operation: {kind: ComparePassword, password: example}
  owner: example-uid
