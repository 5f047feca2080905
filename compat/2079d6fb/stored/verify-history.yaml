- answer: {kind: Acknowledged, server: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  client: 4294967295
  ended_micros: 5500
  id: 5
  line: Attempt
  started_micros: 5000
