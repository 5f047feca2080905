- damage:
    format: 1
    gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'
    firstSegment: 2
    omissions: [example]
    tables:
    - name: {database: shop, table: orders}
      signature: example
      columns:
      - {name: '`id`', dataType: int, definition: int, isGenerated: false}
      - {name: '`price`', dataType: float, definition: float, isGenerated: false}
      - {name: '`flags`', dataType: bit, definition: bit(8), isGenerated: false}
      - {name: '`note`', dataType: varchar, definition: varchar(9), isGenerated: false}
      - {name: '`data`', dataType: json, definition: json, isGenerated: false}
      - {name: '`total`', dataType: int, definition: int, isGenerated: true}
      key: ['`id`']
      keyParts: ['`id`']
      loggedKey: {positions: [0], prefix: [Signed]}
      foreignKeys:
      - {parent: {database: shop, table: customers}, columns: [['`id`', '`order`']]}
      parents:
      - name: {database: shop, table: customers}
        key: {positions: [1], prefix: [Unsigned, String, Date, Datetime, Timestamp]}
        scope: AddedOrRemoved
        columns: ['`id`']
        leading_columns: ['`order`']
      hasTriggers: true
      savedAs: orders
      batches: 1
      runs: [[0, 0]]
      rows: 3
      checksum: 4
      hasVersions: true
      bytes: 5
      hasChangedKeys: true
      wasAltered: true
      create: [example]
  parts:
  - bytes: 5
    rows:
    - {table: 0, batches: {start: 0, end: 1}, count: 3, checksum: 4}
  definitions: [[example, example]]
