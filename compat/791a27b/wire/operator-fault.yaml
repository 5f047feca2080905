- id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: FailApi, seconds: 28}
- id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: SlowApi, seconds: 29}
- id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: ConflictApi, seconds: 30}
- id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: CrashBeforeWrite}
- id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: CrashAfterWrite}
- id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: LoseLease}
