- cluster_uid: example-cluster-uid
  fault: {kind: FailApi, seconds: 28}
  id: example-id
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: SlowApi, seconds: 29}
  id: example-id
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: ConflictApi, seconds: 30}
  id: example-id
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: CrashBeforeWrite}
  id: example-id
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: CrashAfterWrite}
  id: example-id
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: LoseLease}
  id: example-id
  server: example-server
