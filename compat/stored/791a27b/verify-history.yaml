- line: Begin
  wall_micros: 1767225600000000
  place: {schema: shop, made: true, prefix: custom}
- line: Attempt
  id: 1
  client: 0
  started_micros: 1000
  ended_micros: 1500
  answer: {kind: Acknowledged, server: 3e11fa47-71ca-11e1-9e33-c80aa9429562, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:7'}
  link: {log: 0, position: 1, previous: 0}
- line: Attempt
  id: 2
  client: 0
  started_micros: 2000
  ended_micros: 2500
  answer: {kind: Unknown, why: timeout}
- line: Attempt
  id: 3
  client: 0
  started_micros: 3000
  ended_micros: 3500
  answer: {kind: Failed, why: read-only}
- line: Attempt
  id: 4
  client: 0
  started_micros: 4000
  ended_micros: 4500
  answer: {kind: Acknowledged, server: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
- {line: End, attempts: 4}
