- instance: shop-1
  incarnation: example-incarnation
  seen: {version: 75, epoch: 76}
  uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  received: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-79
  follows: {source: 3e11fa47-71ca-11e1-9e33-c80aa9429562, receiver: 'Yes', semi_sync_enabled: true, semi_sync_active: true}
