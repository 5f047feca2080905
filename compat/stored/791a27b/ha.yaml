- version: 7
  epoch: 8
  primary: {ordinal: 10, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  k: 13
  acknowledge: Received
  enforce: Fsynced
  ackers:
  - {ordinal: 17, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-21
  transition:
    id: example-id
    kind: Failover
    step: Fencing
    since: 25
    from: 26
    to: 27
    out: [28]
  deposed:
  - {uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 31, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-33', strict: true,
    unasked: true, why: example-why}
  bootstrap: {ordinal: 37, volume: example-volume}
  volumes:
  - {ordinal: 40, generation: 41}
  givenUp:
  - {ordinal: 43, generation: 44, volume: example-volume}
  handledRequests: [example-handled-requests]
  handledConsents: [example-handled-consents]
  adopted: 48
  notStrict: 49
- version: 7
  epoch: 8
  primary: {ordinal: 10, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  k: 13
  acknowledge: Fsynced
  enforce: Received
  ackers:
  - {ordinal: 17, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-21
  transition:
    id: example-id
    kind: Switchover
    step: Demoting
    since: 25
    from: 26
    to: 27
    out: [28]
  deposed:
  - {uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 31, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-33', strict: true,
    unasked: true, why: example-why}
  bootstrap: {ordinal: 37, volume: example-volume}
  volumes:
  - {ordinal: 40, generation: 41}
  givenUp:
  - {ordinal: 43, generation: 44, volume: example-volume}
  handledRequests: [example-handled-requests]
  handledConsents: [example-handled-consents]
  adopted: 48
  notStrict: 49
- version: 7
  epoch: 8
  primary: {ordinal: 10, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  k: 13
  acknowledge: Received
  enforce: Fsynced
  ackers:
  - {ordinal: 17, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-21
  transition:
    id: example-id
    kind: Reconfigure
    step: Promoting
    since: 25
    from: 26
    to: 27
    out: [28]
  deposed:
  - {uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 31, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-33', strict: true,
    unasked: true, why: example-why}
  bootstrap: {ordinal: 37, volume: example-volume}
  volumes:
  - {ordinal: 40, generation: 41}
  givenUp:
  - {ordinal: 43, generation: 44, volume: example-volume}
  handledRequests: [example-handled-requests]
  handledConsents: [example-handled-consents]
  adopted: 48
  notStrict: 49
- version: 7
  epoch: 8
  primary: {ordinal: 10, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  k: 13
  acknowledge: Fsynced
  enforce: Received
  ackers:
  - {ordinal: 17, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-21
  transition:
    id: example-id
    kind: Failover
    step: Removing
    since: 25
    from: 26
    to: 27
    out: [28]
  deposed:
  - {uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 31, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-33', strict: true,
    unasked: true, why: example-why}
  bootstrap: {ordinal: 37, volume: example-volume}
  volumes:
  - {ordinal: 40, generation: 41}
  givenUp:
  - {ordinal: 43, generation: 44, volume: example-volume}
  handledRequests: [example-handled-requests]
  handledConsents: [example-handled-consents]
  adopted: 48
  notStrict: 49
- {version: 1, epoch: 0, k: 0, acknowledge: Fsynced}
