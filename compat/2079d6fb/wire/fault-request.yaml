- {kind: Look}
- cluster_uid: example-cluster-uid
  fault: {kind: Kill}
  id: example-id
  kind: Inject
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: Stop}
  id: example-id
  kind: Inject
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: Freeze, seconds: 4}
  id: example-id
  kind: Inject
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: Slow, seconds: 5}
  id: example-id
  kind: Inject
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: Fill, percent: 7, seconds: 6, volume_bytes: 8}
  id: example-id
  kind: Inject
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: Silence, seconds: 9}
  id: example-id
  kind: Inject
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: Cut, seconds: 10}
  id: example-id
  kind: Inject
  server: example-server
- cluster_uid: example-cluster-uid
  fault: {kind: Change, seconds: 11}
  id: example-id
  kind: Inject
  server: example-server
- {kind: Undo}
