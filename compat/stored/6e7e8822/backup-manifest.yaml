- id: 20261225T190512Z-943f89d4
  name: example
  takenAt: '2026-12-25T19:05:16Z'
  gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-6
  firstSegment: 1
  mysqlVersion: 9.7.4
  settings: {lower_case_table_names: '1'}
  sizeBytes: 2
  dataBytes: 3
  pieces: [example-digest]
