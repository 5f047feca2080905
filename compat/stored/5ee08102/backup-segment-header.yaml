- sequence: 5
  before: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-8
  gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
  base: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2
  abandoned: 4e11fa47-71ca-11e1-9e33-c80aa9429562:1
  lastBreak: {sequence: 1, kind: Fork, time: '2026-12-30T02:00:00Z'}
  startsAfter: '2026-12-30T02:16:00Z'
  completeUntil: '2026-12-30T02:16:10Z'
  lastTransaction: ['3e11fa47-71ca-11e1-9e33-c80aa9429562:9', '2026-12-30T02:16:06Z']
  logBytes: 2
  keys: [example-key]
  keysSince: 4
  keyHistory:
  - {keys: [earlier-key], lastSegment: 3}
  body: null
