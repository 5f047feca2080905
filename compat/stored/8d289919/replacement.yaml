- request: --time 2026-12-30T03:00:00Z
  oldUid: example-uid
  image: mysql:9.7
  generation: 1
  restored:
    pvcUid: example-pvc-uid
    summary: {backup: 20261230T021606Z-9dde0ea7, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9', replayedTransactions: 2, recoveredUntil: 3, seconds: 4, warnings: [example]}
  manifest: {metadata: {name: shop}, spec: {image: 'mysql:9.7'}}
