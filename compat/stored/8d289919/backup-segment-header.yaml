- sequence: 5
  before: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-8
  gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
  base: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2
  abandoned: 4e11fa47-71ca-11e1-9e33-c80aa9429562:1
  lastBreak: {sequence: 1, kind: Fork, time: '2026-12-30T02:00:00Z'}
  startsAfter: '2026-12-30T02:16:00Z'
  completeUntil: '2026-12-30T02:16:10Z'
  lateCommits: {sequence: 3, from: '2026-12-30T02:15:00Z', until: '2026-12-30T02:15:30Z'}
  superseded: true
  uploadedAt: '2026-12-30T02:16:11Z'
  lastTransaction: ['3e11fa47-71ca-11e1-9e33-c80aa9429562:9', '2026-12-30T02:16:06Z']
  logBytes: 2
  body: null
