- acknowledge: Received
  demotion:
    awaitsPeer: true
    declined: move-0
    hasPeer: true
    ids: [move-1]
    servers: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
    willPromote: true
    withdrawn: true
  differences:
  - {foundAtSeconds: 4, generation: 0, kind: Object, object: example, onlyAccounts: true, ordinal: 1, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562,
    since: 3, state: Marked}
  epoch: 10
  k: 1
  primary: {incarnation: example-incarnation, ordinal: 0, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  standby: true
  version: 11
