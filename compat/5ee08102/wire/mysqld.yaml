- kind: Running
  server:
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    read_only: true
    offline: true
    binlog_end: {file: 32, offset: 33}
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    semi_sync: {enabled: true, k: 37, waiting: 38, no_tx: 39, stalled: true}
    replication:
      host: shop-1.shop.db.svc
      receiver: 'Yes'
      applier: true
      retrieved: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-48
      position: {file: 49, offset: 50}
      semi_sync_enabled: true
      semi_sync_active: true
      blocks_readers: true
      row_mismatch: {object: example, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', at_seconds: 1, is_explained: true}
    donating: true
    warmup: Running
