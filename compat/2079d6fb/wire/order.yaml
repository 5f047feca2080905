- acknowledge: Received
  act: {kind: Initialise}
  cluster_uid: example-cluster-uid
  peers: [shop-2.1]
  stamp: {epoch: 6, version: 5}
  topology:
    ackers:
    - {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 22, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    instances: 9
    k: 16
    primary: {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 15, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    transition: example-transition
    watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-24
  uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
- acknowledge: Fsynced
  act: {kind: Initialise}
  cluster_uid: example-cluster-uid
  peers: [shop-2.1]
  stamp: {epoch: 6, version: 5}
  topology:
    ackers:
    - {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 22, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    instances: 9
    k: 16
    primary: {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 15, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    transition: example-transition
    watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-24
  uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
