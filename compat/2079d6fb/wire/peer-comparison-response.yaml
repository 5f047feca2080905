- ledger:
    attempted: []
    cluster_uid: ''
    epoch: 0
    findings: []
    indexes: []
    last: null
    primary: null
    proof: null
    revision: [1, 2]
    run: null
    suspects:
      is_incomplete: false
      scanned: null
      tables: []
    unreproducible:
      pending: []
      reported: []
      reported_at_seconds: 0
  mysql_port: 3306
  obstacle: example
