- hold: 3
  instances:
  - '192.0.2.1'
  mysql_port: 3306
  serving: 2
  stream: 1
- hold: null
  instances:
  - '192.0.2.1'
  mysql_port: 3306
  preparation:
    id: 3
    spare:
      by_user: {shop: 4}
      total: 5
    stage: Save
  serving: 2
  stream: 1
