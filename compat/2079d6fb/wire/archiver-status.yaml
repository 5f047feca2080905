- archived: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
  catalog:
    backupNeeded: {message: example, reason: StoreUnavailable}
    backups:
    - id: 20261225T190513Z-9e384003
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
    lastGapAt: 10
    readAt: 8
    restorableFrom: 9
  caughtUpAt: 6
  completeUntil: null
  failure:
  - {message: example, reason: StoreUnavailable}
  - 7
- archived: null
  catalog:
    backupNeeded: null
    backups: []
    lastGapAt: null
    readAt: 2
    restorableFrom: null
    unrestoredPredecessor: db/shop/5b1f
  caughtUpAt: null
  completeUntil: 1
  failure: null
- archived: null
  catalog:
    backupNeeded: null
    backups:
    - id: 20261230T021606Z-9dde0ea7
      inexact: example
      mysqlVersion: ''
      name: ''
      retentionProblem: null
      sizeBytes: 0
      takenAt: 0
      verification:
        finishedAt: 0
        problem: null
        rates: {backupBytes: 1, backupMillis: 2, logBytes: 3, logMillis: 4, smallSegmentMillis: 6, smallSegments: 5}
        replayedFrom: null
        restoreSeconds: 0
        tables: 0
    encryption:
      backupOutdated: true
      currentKey: new
      missingKeys: [old]
      neededKeys: [new, old]
      plaintextRemains: true
    inexactPeriods:
    - {cause: example, from: 2, until: 3}
    lastGapAt: null
    logBytesSinceBackup: 4
    readAt: 1
    restorableFrom: null
    restoreEstimateSeconds: 5
  caughtUpAt: null
  completeUntil: null
  failure: null
- archived: null
  catalog:
    backupNeeded: null
    backups: []
    encryption:
      backupOutdated: false
      currentKey: null
      missingKeys: []
      neededKeys: []
      plaintextRemains: false
      recoveryKeys: [new]
      removedRecoveryKeys: [old]
    lastGapAt: null
    readAt: 1
    restorableFrom: null
  caughtUpAt: null
  completeUntil: null
  failure: null
