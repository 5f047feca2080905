- kind: Gated
  last_exit: {code: 18, failed_starts: 21, message: example-message, signal: 19}
- {kind: Starting}
- kind: Running
  server:
    app_ready: true
    as_of: {epoch: 25, version: 24}
    binlog_end: {file: 32, offset: 33}
    clients: 64
    donating: false
    drift:
    - {have: example-have, name: example-name, restart: true, want: example-want}
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: example-filtered
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: ''
    offline: true
    open_to: [example-open-to]
    outsiders: [example-outsiders]
    read_only: true
    relay_log: Fsynced
    replication:
      applier: true
      applier_error: example-applier-error
      applier_waits: example-applier-waits
      blocks_readers: false
      host: shop-1.shop.db.svc
      lag_seconds: 53
      position: {file: 49, offset: 50}
      receiver: 'Yes'
      receiver_error: example-receiver-error
      relay_log_full: false
      retrieved: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-48
      semi_sync_active: true
      semi_sync_enabled: true
      source: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
- kind: Running
  server:
    app_ready: false
    as_of: {epoch: 0, version: 0}
    binlog_end: {file: 32, offset: 33}
    clients: 0
    donating: false
    drift: []
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: null
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    offline: true
    open_to: null
    outsiders: []
    read_only: true
    relay_log: Written
    replication:
      applier: true
      applier_error: null
      blocks_readers: false
      host: shop-1.shop.db.svc
      lag_seconds: null
      position: {file: 49, offset: 50}
      receiver: 'Yes'
      receiver_error: null
      relay_log_full: true
      retrieved: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-48
      semi_sync_active: true
      semi_sync_enabled: true
      source: null
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    source:
      lag_seconds: 1
      state: {kind: Connecting}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
- kind: Running
  server:
    app_ready: false
    as_of: {epoch: 0, version: 0}
    binlog_end: {file: 32, offset: 33}
    clients: 0
    donating: true
    drift: []
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: null
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: ''
    offline: true
    open_to: null
    outsiders: []
    read_only: true
    relay_log: Written
    replication:
      applier: true
      applier_error: null
      blocks_readers: true
      host: shop-1.shop.db.svc
      lag_seconds: null
      position: {file: 49, offset: 50}
      receiver: 'Yes'
      receiver_error: null
      relay_log_full: false
      retrieved: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-48
      row_mismatch: {at_seconds: 1, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', is_explained: true, object: example}
      semi_sync_active: true
      semi_sync_enabled: true
      source: null
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
    warmup: Running
- kind: Running
  server:
    app_ready: false
    as_of: {epoch: 0, version: 0}
    binlog_end: {file: 32, offset: 33}
    clients: 0
    donating: false
    drift: []
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: null
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: ''
    offline: true
    open_to: null
    outsiders: []
    peer_check: {id: move-1, verdict: Ready}
    purged: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    read_only: true
    relay_log: Written
    replication: null
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
- kind: Running
  server:
    app_ready: false
    as_of: {epoch: 0, version: 0}
    binlog_end: {file: 32, offset: 33}
    clients: 0
    donating: false
    drift: []
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: null
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: ''
    offline: true
    open_to: null
    outsiders: []
    peer_check: {id: move-1, role: Unknown, verdict: Ready}
    purged: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    read_only: true
    relay_log: Written
    replication: null
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
- kind: Running
  server:
    app_ready: false
    as_of: {epoch: 0, version: 0}
    binlog_end: {file: 32, offset: 33}
    clients: 0
    donating: false
    drift: []
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: null
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: ''
    offline: true
    open_to: null
    outsiders: []
    peer_check: {id: move-1, role: Standby, verdict: Ready}
    purged: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    read_only: true
    relay_log: Written
    replication: null
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
- kind: Running
  server:
    app_ready: false
    as_of: {epoch: 0, version: 0}
    binlog_end: {file: 32, offset: 33}
    clients: 0
    donating: false
    drift: []
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: null
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: ''
    offline: true
    open_to: null
    outsiders: []
    peer_check: {id: move-1, role: Successor, verdict: Ready}
    purged: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    read_only: true
    relay_log: Written
    replication: null
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
- kind: Running
  server:
    app_ready: false
    as_of: {epoch: 0, version: 0}
    binlog_end: {file: 32, offset: 33}
    clients: 0
    donating: false
    drift: []
    executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-29
    filtered: null
    last_binlog_gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-35
    no_op_gtids: ''
    offline: true
    open_to: null
    outsiders: []
    peer_check: {id: move-1, role: Writable, verdict: Ready}
    purged: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    read_only: true
    relay_log: Written
    replication: null
    semi_sync: {enabled: true, k: 37, no_tx: 39, stalled: true, waiting: 38}
    uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    version: example-version
