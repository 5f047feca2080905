- server: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-8
  checksum: 5
  ids: [1, 4]
  entries:
  - {log: 0, position: 1, id: 1, previous: 0}
- server: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  executed: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-8
  checksum: 5
  ids: [2, 9]
  entries:
  - {log: 0, position: 1, id: 2, previous: 0}
