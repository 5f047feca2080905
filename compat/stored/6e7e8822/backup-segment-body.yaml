- source: 3e11fa47-71ca-11e1-9e33-c80aa9429562/binlog.000001
  pieces: [example-digest]
  directory: example
  origin:
    settings: {lower_case_table_names: '1'}
    systemTimeZone: [[0, -18000], [9961200, -14400]]
