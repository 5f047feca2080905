- version: 9
  epoch: 8
  primary: {ordinal: 0, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  k: 1
  acknowledge: Received
  watermark: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
  differences:
  - ordinal: 1
    generation: 2
    uuid: 4e11fa47-71ca-11e1-9e33-c80aa9429562
    state: Marked
    since: 3
    object: example
    foundAtSeconds: 4
    primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    witnesses: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
    failedGtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
    cause: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', atSeconds: 5}
    overruled: true
  - {ordinal: 2, generation: 0, state: Repaired, since: 3, object: example, foundAtSeconds: 4, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  - {ordinal: 3, generation: 0, state: Cleared, since: 3, object: example, foundAtSeconds: 4, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
