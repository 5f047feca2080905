- kind: Gated
  last_exit: {code: 18, signal: 19, message: example-message, failed_starts: 21}
- {kind: Starting}
- kind: Running
  server:
    as_of: {version: 24, epoch: 25}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    read_only: true
    offline: true
    binlog_end: {file: 32, offset: 33}
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    semi_sync: {enabled: true, k: 37, waiting: 38, no_tx: 39, stalled: true}
    relay_log: Fsynced
    replication:
      source: 3e11fa47-71ca-11e1-9e33-c80aa9429562
      host: shop-1.shop.db.svc
      receiver: 'Yes'
      applier: true
      retrieved: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-48
      position: {file: 49, offset: 50}
      semi_sync_enabled: true
      semi_sync_active: true
      lag_seconds: 53
      applier_waits: example-applier-waits
      receiver_error: example-receiver-error
      applier_error: example-applier-error
    drift:
    - {name: example-name, want: example-want, have: example-have, restart: true}
    filtered: example-filtered
    outsiders: [example-outsiders]
    clients: 64
    app_ready: true
    open_to: [example-open-to]
