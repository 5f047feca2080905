- version: 11
  epoch: 10
  primary: {ordinal: 0, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  k: 1
  acknowledge: Received
  standby: true
  demotion:
    ids: [move-1, move-2]
    awaitsPeer: true
    servers: [3e11fa47-71ca-11e1-9e33-c80aa9429562, 4e11fa47-71ca-11e1-9e33-c80aa9429562]
  differences:
  - {ordinal: 1, generation: 0, state: Marked, since: 3, object: example, kind: Object, foundAtSeconds: 4, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
