- observedAt: '2026-01-01T00:00:00Z'
  situation: Healthy
  reason: example
  next: [example]
  record:
    version: 1
    epoch: 2
    k: 3
    primary: {ordinal: 4, serverUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    ackers:
    - {ordinal: 5, serverUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  instances:
  - name: shop-1
    role: replica
    serverUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    sourceUuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    lagSeconds: 6
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-7
    states:
    - {name: example, value: example, message: example}
