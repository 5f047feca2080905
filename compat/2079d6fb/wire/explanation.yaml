- instances:
  - executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-7
    lagSeconds: 6
    name: shop-1
    role: replica
    serverUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    sourceUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    states:
    - {message: example, name: example, value: example}
  next: [example]
  observedAt: '2026-01-01T00:00:00Z'
  reason: example
  record:
    ackers:
    - {ordinal: 5, serverUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    epoch: 2
    k: 3
    primary: {ordinal: 4, serverUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    version: 1
  situation: Healthy
- instances: []
  next: []
  observedAt: null
  reason: ''
  record: null
  situation: ''
  switchovers:
  - {blocker: example, requested: shop-1, target: shop-1}
