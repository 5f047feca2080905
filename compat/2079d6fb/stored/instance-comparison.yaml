- attempted: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
  cluster_uid: example-cluster-uid
  epoch: 0
  findings:
  - description: example
    difference:
      agreeing: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
      cause: {at_seconds: 3, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'}
      found_at_seconds: 2
      kind: Rows
      object: example
      primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
      replica: 4e11fa47-71ca-11e1-9e33-c80aa9429562
      version: 1
    is_current: true
  indexes: []
  last:
    equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
    finished_at_seconds: 2
    rows: 5
    skipped: [example]
    started_at_seconds: 1
    started_at_version: 3
    tables: 4
    unsettled: 6
  primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  proof: null
  revision: [1, 2]
  run:
    checkpoint:
      equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
      indexes: []
      position:
        cursor:
          after:
            literals:
            - '5'
            shown:
            - '5'
          long_attempts: 7
          needs_long_statements: true
          order: example
          range_rows: 6
        database: shop
        table: orders
      rows: 9
      skipped: [example]
      tables_done: 8
      unsettled: 10
    is_requested: true
    present: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
    primaries: []
    progress: null
    started_after: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    started_at_seconds: 3
    started_at_version: 4
  suspects:
    is_incomplete: true
    scanned: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    tables:
    - cause: {at_seconds: 11, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'}
      checkpoint:
        equal: null
        indexes: []
        position:
          cursor: {after: null, long_attempts: 0, needs_long_statements: false, order: '', range_rows: 256}
          database: ''
          table: ''
        rows: 12
        skipped: []
        tables_done: 0
        unsettled: 0
      differing: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
      equal: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
      gtid: 3e11fa47-71ca-11e1-9e33-c80aa9429562:9
      if_rebuilt_since: null
      table: {database: shop, table: orders}
  unreproducible:
    pending: []
    reported: []
    reported_at_seconds: 0
- attempted: []
  cluster_uid: ''
  epoch: 1
  findings: []
  indexes:
  - differing: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
    object: example
    primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
    remedy: example
  last: null
  primary: null
  proof:
    primaries: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
    servers: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
  revision: [0, 0]
  run:
    checkpoint:
      equal: null
      indexes:
      - differing: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
        object: example
        primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
        remedy: null
      position:
        cursor: {after: null, long_attempts: 0, needs_long_statements: false, order: '', range_rows: 256}
        database: ''
        table: ''
      rows: 0
      skipped: []
      tables_done: 0
      unsettled: 0
    is_requested: true
    present: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
    primaries: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
    progress:
      at_seconds: 5
      equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
      estimate: {percent: 6, total_seconds: 7}
    started_after: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    started_at_seconds: 3
    started_at_version: 4
  suspects:
    is_incomplete: false
    scanned: null
    tables:
    - cause: null
      checkpoint:
        equal: null
        indexes: []
        position:
          cursor: {after: null, long_attempts: 0, needs_long_statements: false, order: '', range_rows: 256}
          database: ''
          table: ''
        rows: 0
        skipped: []
        tables_done: 0
        unsettled: 0
      differing: []
      equal: []
      gtid: 3e11fa47-71ca-11e1-9e33-c80aa9429562:9
      if_rebuilt_since: 8
      table: {database: shop, table: orders}
  unreproducible:
    pending:
    - cause: {at_seconds: 11, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'}
      object: example
    reported:
    - cause: {at_seconds: 9, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:8'}
      object: example
    reported_at_seconds: 10
- attempted: []
  cluster_uid: ''
  epoch: 0
  findings:
  - description: example
    difference:
      agreeing: []
      cause: null
      found_at_seconds: 2
      kind: Account
      object: example
      primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
      replica: 4e11fa47-71ca-11e1-9e33-c80aa9429562
      version: 1
    is_current: true
  indexes: []
  last: null
  primary: null
  proof: null
  revision: [0, 0]
  run: null
  suspects:
    is_incomplete: false
    scanned: null
    tables: []
  unreproducible:
    pending: []
    reported: []
    reported_at_seconds: 0
