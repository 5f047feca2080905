- outcome: {kind: Done}
  faults:
    server: example-server
    active: [example-active]
    over: [example-over]
    neglected: [example-neglected]
    unwilling: example-unwilling
- outcome: {kind: Done}
  faults:
    server: null
    active: []
    over: []
    neglected: []
