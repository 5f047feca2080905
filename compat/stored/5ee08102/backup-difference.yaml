- server: 4e11fa47-71ca-11e1-9e33-c80aa9429562
  object: example
  foundAt: 3
  equalAt: 1
  cause:
    statement: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', at: 2}
- {server: 4e11fa47-71ca-11e1-9e33-c80aa9429562, object: example, foundAt: 3, equalAt: null, cause: instance}
- {server: 4e11fa47-71ca-11e1-9e33-c80aa9429562, object: example, foundAt: 3, equalAt: null, cause: unknown}
