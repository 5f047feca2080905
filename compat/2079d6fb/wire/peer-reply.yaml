- executed: null
  follows: {receiver: 'Yes', semi_sync_active: true, semi_sync_enabled: true, source: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  incarnation: example-incarnation
  instance: shop-1
  received: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-79
  seen: {epoch: 76, version: 75}
  topology: null
  uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
- executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
  follows: null
  incarnation: example
  instance: shop-1
  received: null
  seen: {epoch: 2, version: 1}
  topology:
    ackers: []
    instances: 1
    k: 0
    primary: null
    standby: true
    transition: null
    watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
  uuid: null
- executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
  follows: null
  has_applied: true
  incarnation: example
  instance: shop-1
  received: null
  seen: {epoch: 2, version: 1}
  topology: null
  uuid: null
