- cluster_uid: example-cluster-uid
  revision: [1, 2]
  primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  run:
    started_at_seconds: 3
    started_at_version: 4
    started_after: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
    is_requested: true
    present: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
    checkpoint:
      position:
        database: shop
        table: orders
        cursor:
          order: example
          after: {literals: ['5'], shown: ['5']}
          range_rows: 6
          needs_long_statements: true
          long_attempts: 7
      equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
      tables_done: 8
      rows: 9
      unsettled: 10
      skipped: [example]
  last: {started_at_seconds: 1, finished_at_seconds: 2, started_at_version: 3, tables: 4, rows: 5, unsettled: 6,
    equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562], skipped: [example]}
  attempted: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
  findings:
  - difference: {replica: 4e11fa47-71ca-11e1-9e33-c80aa9429562, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562, version: 1,
      found_at_seconds: 2, object: example, agreeing: [3e11fa47-71ca-11e1-9e33-c80aa9429562],
      cause: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', at_seconds: 3}}
    description: example
    is_current: true
  suspects:
    tables:
    - table: {database: shop, table: orders}
      gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
      cause: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', at_seconds: 11}
      equal: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
      differing: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
      checkpoint: {rows: 12}
    scanned: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
    is_incomplete: true
