- faults:
    active: [example-active]
    neglected: [example-neglected]
    over: [example-over]
    server: example-server
    unwilling: example-unwilling
  outcome: {kind: Done}
- faults:
    active: []
    neglected: []
    over: []
    server: null
  outcome: {kind: Done}
