- progress: example
- report:
    cluster: db/shop/5b1f
    since: '2026-12-30T01:00:00Z'
    until: '2026-12-30T05:00:00Z'
    searchedFrom: '2026-12-30T02:00:00Z'
    searchedUntil: '2026-12-30T04:00:00Z'
    complete: true
    unsearched: [example]
    notes: [example]
    transactions: 5
    matched: 4
    rows: {inserted: 1, updated: 2, deleted: 3}
    matches:
    - time: '2026-12-30T03:00:00Z'
      gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
      tables:
      - {database: shop, table: orders, inserted: 1, updated: 2, deleted: 3}
      omittedTables: 6
      countsKnown: true
      statement: example
      database: shop
      xa: Prepared
      abandoned: true
      restorable: true
    - {xa: Committed}
    omittedSince: '2026-12-30T03:30:00Z'
    largestOmitted: {xa: RolledBack}
    restoreBeforeGtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
    restoreCommand: example
