- Damage
- Write:
    at: 1
    key: '5'
    watch: 0
- {Percent: 2}
- {End: 3}
- Write:
    at: 1
    change: Insert
    key: '5'
    watch: 0
- Write:
    at: 1
    change:
      Update: [1, 2]
    key: '5'
    watch: 0
- Write: {at: 1, change: Definition, key: null, watch: 0}
- Write:
    at: 1
    change:
      Columns:
      - action:
          Add: '0'
        after: '`id`'
        column: '`a`'
      - {action: ChangeDefault, after: null, column: '`b`'}
      - {action: Redefine, after: '', column: '`c`'}
      - {action: Rename, after: null, column: '`d`'}
      - {action: Drop, after: null, column: '`e`'}
    key: null
    watch: 0
