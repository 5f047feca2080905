- newest: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1', committed_at_microseconds: 2}
  disputed:
  - {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:3', committed_at_microseconds: 4}
  rolled_back: 3e11fa47-71ca-11e1-9e33-c80aa9429562:3-5
