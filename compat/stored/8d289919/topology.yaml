- instances: 1
  primary: null
  k: 0
  ackers: []
  watermark: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
  standby: true
  demotion: {ids: [move-1], awaits_peer: true, servers: [3e11fa47-71ca-11e1-9e33-c80aa9429562]}
