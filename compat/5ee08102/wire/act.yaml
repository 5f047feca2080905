- kind: Follow
  source: {instance: shop-1, host: shop-1.shop.db.svc, port: 3306, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  within: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
  acknowledge: true
- {kind: UnblockApplier}
- kind: Warm
  source: {instance: shop-1, host: shop-1.shop.db.svc, port: 3306, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
- {kind: Freeze, id: example-id, wait_milliseconds: 1, target: shop-1}
