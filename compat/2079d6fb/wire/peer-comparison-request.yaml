- action:
    Check: {primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  cluster_uid: example-cluster-uid
- {action: Load, cluster_uid: example-cluster-uid}
- action:
    Store:
      attempted: []
      cluster_uid: ''
      epoch: 0
      findings: []
      indexes: []
      last: null
      primary: null
      proof: null
      revision: [1, 2]
      run: null
      suspects:
        is_incomplete: false
        scanned: null
        tables: []
      unreproducible:
        pending: []
        reported: []
        reported_at_seconds: 0
  cluster_uid: example-cluster-uid
- action:
    ExcludeFromDigests: {connection_id: 1}
  cluster_uid: example-cluster-uid
