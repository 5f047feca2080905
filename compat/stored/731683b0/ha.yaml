- version: 7
  epoch: 8
  primary: {ordinal: 10, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation}
  k: 13
  acknowledge: Received
  watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-21
  standby: true
