- catalog:
    readAt: 1
    backups:
    - id: 20261230T021606Z-9dde0ea7
      inexact: example
      verification:
        rates: {backupBytes: 1, backupMillis: 2, logBytes: 3, logMillis: 4, smallSegments: 5, smallSegmentMillis: 6}
    inexactPeriods:
    - {from: 2, until: 3, cause: example}
    encryption: {currentKey: new, neededKeys: [new, old], missingKeys: [old], plaintextRemains: true, backupOutdated: true}
    logBytesSinceBackup: 4
    restoreEstimateSeconds: 5
