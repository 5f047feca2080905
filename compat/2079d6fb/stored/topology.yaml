- ackers: []
  demotion:
    awaits_peer: true
    ids: [move-1]
    servers: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
  instances: 1
  k: 0
  primary: null
  standby: true
  transition: null
  watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
- ackers: []
  demotion:
    awaits_peer: true
    declined: move-0
    has_peer: true
    ids: [move-1]
    is_withdrawn: true
    servers: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
    will_promote: true
  instances: 1
  k: 0
  primary: null
  standby: true
  transition: null
  watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
