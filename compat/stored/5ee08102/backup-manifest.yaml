- id: 20261230T021606Z-9dde0ea7
  name: example
  takenAt: '2026-12-30T02:16:06Z'
  gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
  firstSegment: 1
  mysqlVersion: 9.7.4
  settings: {}
  sizeBytes: 2
  donor: {server: 4e11fa47-71ca-11e1-9e33-c80aa9429562, address: shop-1.shop.db.svc, knownDifferences: [example-id], differs: true}
  logBytes: 3
  keys: [example-key]
  pieces: [example-digest]
