- backedUp:
    id: 20261225T190513Z-9e384003
    mysqlVersion: '8.4.6'
    name: shop-1
    retentionProblem: {message: example, reason: StoreUnavailable}
    sizeBytes: 2
    takenAt: 1
    verification:
      finishedAt: 3
      problem: {message: example, reason: StoreUnavailable}
      replayedFrom: 20261224T190513Z-9e384002
      restoreSeconds: 4
      tables: 5
- restored:
    backup: 20261225T190513Z-9e384003
    gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    recoveredUntil: 2
    replayedTransactions: 1
    seconds: 3
    warnings: [example]
- failed: {message: example, reason: StoreUnavailable}
- {predecessor: db/shop/5b1f}
- {predecessor: null}
