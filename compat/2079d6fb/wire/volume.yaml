- {kind: Locked}
- {kind: Empty}
- {kind: Partial, what: Initialise}
- {kind: Partial, what: Clone}
- {kind: Partial, what: CatchUp}
- {kind: Partial, what: Discard}
- kind: Data
  on_disk:
    binlog: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-91
    no_op_gtids: ''
    relay: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2
    tail:
    - file: example-file
      gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5
      in_use: true
      order: ['3e11fa47-71ca-11e1-9e33-c80aa9429562:1-6']
      stopped: true
      unparsable: true
    undo: {epoch: 11, how: Discard, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-13', uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, why: example-why}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
- kind: Data
  on_disk:
    binlog: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-91
    no_op_gtids: ''
    relay: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2
    tail:
    - file: example-file
      gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5
      in_use: true
      order: ['3e11fa47-71ca-11e1-9e33-c80aa9429562:1-6']
      stopped: true
      unparsable: true
    undo: {epoch: 11, how: Trim, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-13', uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, why: example-why}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
- {kind: Unreadable, message: example-message}
- kind: Data
  on_disk:
    binlog: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    no_op_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    relay: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    tail: []
    undo: null
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
