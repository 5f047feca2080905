- epoch: 1
  proof: {servers: [4e11fa47-71ca-11e1-9e33-c80aa9429562], primaries: [3e11fa47-71ca-11e1-9e33-c80aa9429562]}
  run:
    started_at_seconds: 3
    started_at_version: 4
    started_after: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
    is_requested: true
    present: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
    primaries: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
    progress: {at_seconds: 5, equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562], estimate: {percent: 6, total_seconds: 7}}
    checkpoint:
      indexes:
      - {object: example, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562, differing: [4e11fa47-71ca-11e1-9e33-c80aa9429562], remedy: null}
  indexes:
  - {object: example, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562, differing: [4e11fa47-71ca-11e1-9e33-c80aa9429562], remedy: example}
  suspects:
    tables:
    - table: {database: shop, table: orders}
      gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
      equal: []
      differing: []
      checkpoint: {}
      if_rebuilt_since: 8
  unreproducible:
    reported:
    - {object: example, cause: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:8', at_seconds: 9}}
    reported_at_seconds: 10
    pending:
    - {object: example, cause: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', at_seconds: 11}}
