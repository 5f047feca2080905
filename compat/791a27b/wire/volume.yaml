- {kind: Locked}
- {kind: Empty}
- {kind: Partial, what: Initialise}
- {kind: Partial, what: Clone}
- {kind: Partial, what: CatchUp}
- {kind: Partial, what: Discard}
- kind: Data
  on_disk:
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    binlog: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-91
    relay: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2
    tail:
    - file: example-file
      gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5
      order: ['3e11fa47-71ca-11e1-9e33-c80aa9429562:1-6']
      in_use: true
      stopped: true
      unparsable: true
    undo: {uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 11, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-13', how: Discard,
      why: example-why}
- kind: Data
  on_disk:
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    binlog: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-91
    relay: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2
    tail:
    - file: example-file
      gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5
      order: ['3e11fa47-71ca-11e1-9e33-c80aa9429562:1-6']
      in_use: true
      stopped: true
      unparsable: true
    undo: {uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 11, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-13', how: Trim,
      why: example-why}
- {kind: Unreadable, message: example-message}
