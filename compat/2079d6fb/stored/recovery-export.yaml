- damage:
    firstSegment: 2
    format: 1
    gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:9
    omissions: [example]
    sizes:
    - {fewestRows: 2, mostRows: 3, transactions: 2}
    tables:
    - batches: 1
      bytes: 5
      checksum: 4
      columns:
      - {dataType: int, definition: int, isGenerated: false, name: '`id`'}
      - {dataType: float, definition: float, isGenerated: false, name: '`price`'}
      - {dataType: bit, definition: bit(8), isGenerated: false, name: '`flags`'}
      - {dataType: varchar, definition: varchar(9), isGenerated: false, name: '`note`'}
      - {dataType: json, definition: json, isGenerated: false, name: '`data`'}
      - {dataType: int, definition: int, isGenerated: true, name: '`total`'}
      create: [example]
      foreignKeys:
      - columns:
        - ['`id`', '`order`']
        parent: {database: shop, table: customers}
      hasChangedColumns: true
      hasChangedKeys: true
      hasOnlyDeletions: true
      hasTriggers: true
      hasVersions: true
      key: ['`id`']
      keyParts: ['`id`']
      layout: ['`id`', '`price`', '`flags`', '`note`', '`data`', '`total`']
      loggedKey:
        positions: [0]
        prefix: [Signed]
      name: {database: shop, table: orders}
      parents:
      - columns: ['`id`']
        key:
          positions: [1]
          prefix: [Unsigned, String, Date, Datetime, Timestamp]
        leading_columns: ['`order`']
        name: {database: shop, table: customers}
        scope: AddedOrRemoved
      rows: 3
      runs:
      - [0, 0]
      savedAs: orders
      signature: example
      wasAltered: true
  definitions:
  - [example, example]
  parts:
  - bytes: 5
    rows:
    - batches: {end: 1, start: 0}
      checksum: 4
      count: 3
      table: 0
