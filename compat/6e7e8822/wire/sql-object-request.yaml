- cluster_uid: example-cluster-uid
  owner: example-uid
  name: reports
  operation:
    kind: EnsureExtendedUser
    adopt: true
    password: new
    published_password: old
    discard_old_password: true
    grants:
    - {database: tenant%, pattern: true, table: null, privileges: [SELECT]}
    global_privileges: [SELECT, SHOW VIEW]
    max_connections: 5
    require_tls: true
