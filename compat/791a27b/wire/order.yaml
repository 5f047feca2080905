- cluster_uid: example-cluster-uid
  uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  stamp: {version: 5, epoch: 6}
  peers: [shop-2.1]
  topology:
    instances: 9
    primary: {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
      port: 15}
    k: 16
    ackers:
    - {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
      port: 22}
    watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-24
    transition: example-transition
  acknowledge: Received
  act: {kind: Initialise}
- cluster_uid: example-cluster-uid
  uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  stamp: {version: 5, epoch: 6}
  peers: [shop-2.1]
  topology:
    instances: 9
    primary: {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
      port: 15}
    k: 16
    ackers:
    - {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
      port: 22}
    watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-24
    transition: example-transition
  acknowledge: Fsynced
  act: {kind: Initialise}
