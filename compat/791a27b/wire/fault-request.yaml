- {kind: Look}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Kill}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Stop}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Freeze, seconds: 4}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Slow, seconds: 5}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Fill, seconds: 6, percent: 7, volume_bytes: 8}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Silence, seconds: 9}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Cut, seconds: 10}
- kind: Inject
  id: example-id
  cluster_uid: example-cluster-uid
  server: example-server
  fault: {kind: Change, seconds: 11}
- {kind: Undo}
