- {progress: example}
- report:
    cluster: db/shop/5b1f
    complete: true
    groups: []
    largestOmitted:
      abandoned: false
      countsKnown: false
      gtid: ''
      omittedTables: 0
      restorable: false
      tables: []
      time: '1970-01-01T00:00:00Z'
      xa: RolledBack
    matched: 4
    matches:
    - abandoned: true
      countsKnown: true
      database: shop
      gtid: 3e11fa47-71ca-11e1-9e33-c80aa9429562:9
      omittedTables: 6
      restorable: true
      statement: example
      tables:
      - {database: shop, deleted: 3, inserted: 1, table: orders, updated: 2}
      time: '2026-12-30T03:00:00Z'
      xa: Prepared
    - abandoned: false
      countsKnown: false
      gtid: ''
      omittedTables: 0
      restorable: false
      tables: []
      time: '1970-01-01T00:00:00Z'
      xa: Committed
    notes: [example]
    omittedSince: '2026-12-30T03:30:00Z'
    restoreBeforeGtid: 3e11fa47-71ca-11e1-9e33-c80aa9429562:9
    restoreCommand: example
    rows: {deleted: 3, inserted: 1, updated: 2}
    searchedFrom: '2026-12-30T02:00:00Z'
    searchedUntil: '2026-12-30T04:00:00Z'
    since: '2026-12-30T01:00:00Z'
    transactions: 5
    unsearched: [example]
    until: '2026-12-30T05:00:00Z'
- report:
    cluster: ''
    complete: false
    groups:
    - first:
        abandoned: false
        countsKnown: false
        gtid: 3e11fa47-71ca-11e1-9e33-c80aa9429562:8
        omittedTables: 0
        restorable: false
        tables: []
        time: '1970-01-01T00:00:00Z'
      gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:8-9
      isBesideLarger: false
      isRecovery: false
      largestRows: 4
      recoverCommand: example
      restoreCommand: example
      rows: {deleted: 3, inserted: 1, updated: 2}
      smallestRows: 0
      transactions: 2
      until: '2026-12-30T03:00:00Z'
    largestOmitted: null
    matched: 0
    matches: []
    notes: []
    omittedSince: null
    restoreBeforeGtid: null
    rows: {deleted: 0, inserted: 0, updated: 0}
    searchedFrom: null
    searchedUntil: null
    since: '1970-01-01T00:00:00Z'
    transactions: 0
    unsearched: []
    until: '1970-01-01T00:00:00Z'
- report:
    cluster: ''
    complete: false
    groups:
    - first:
        abandoned: false
        countsKnown: false
        gtid: ''
        omittedTables: 0
        restorable: false
        tables: []
        time: '1970-01-01T00:00:00Z'
      gtids: null
      isBesideLarger: true
      isRecovery: true
      largestRows: 0
      rows: {deleted: 0, inserted: 0, updated: 0}
      smallestRows: 1
      transactions: 0
      until: '1970-01-01T00:00:00Z'
    largestOmitted: null
    matched: 0
    matches: []
    notes: []
    omittedSince: null
    restoreBeforeGtid: null
    rows: {deleted: 0, inserted: 0, updated: 0}
    searchedFrom: null
    searchedUntil: null
    since: '1970-01-01T00:00:00Z'
    transactions: 0
    unsearched: []
    until: '1970-01-01T00:00:00Z'
