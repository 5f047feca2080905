- state:
    instance: shop-1
    agent_version: example-agent-version
    cluster_uid: example-cluster-uid
    incarnation: example-incarnation
    seen: {version: 1, epoch: 2}
    volume: {kind: Locked}
    mysqld: {kind: Starting}
    keeps_serving: true
    freeze_look_ahead_milliseconds: 3
    orderly_stop: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
    comparison:
      running_since_seconds: 4
      postponed: example
      last: {started_at_seconds: 1, finished_at_seconds: 2, started_at_version: 3, tables: 4, rows: 5, unsettled: 6,
        equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562], skipped: [example]}
      differences:
      - {replica: 4e11fa47-71ca-11e1-9e33-c80aa9429562, primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562, version: 1,
        found_at_seconds: 2, object: example, agreeing: [3e11fa47-71ca-11e1-9e33-c80aa9429562],
        cause: {gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9', at_seconds: 3}}
