- database: katazuke_recovery_0123456789ab
  firstSegment: 1
  gtids: 3e11fa47-71ca-11e1-9e33-c80aa9429562:9
  until: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-12
  watches:
  - columns: ['`id`']
    key:
      positions: [0]
      prefix: [Signed]
    leading_columns: null
    name: {database: shop, table: orders}
    scope: Old
  - columns: ['`id`']
    key:
      positions: [0]
      prefix: [Signed]
    leading_columns: null
    name: {database: shop, table: orders}
    scope: Written
  - columns: ['`id`']
    key:
      positions: [0]
      prefix: [Signed]
    leading_columns: null
    name: {database: shop, table: orders}
    scope: Changed
