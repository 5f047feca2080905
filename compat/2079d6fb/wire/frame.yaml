- source_silent_milliseconds: 85
  state:
    agent_version: example-agent-version
    alone:
      resumed: {epoch: 62, version: 61}
      resumed_at_seconds: 63
      stays: example-stays
    archives:
    - {at_seconds: 55, bytes: 54, epoch: 52, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-54', kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-57',
      name: example-name, reason: Trim, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    cluster_uid: example-cluster-uid
    disk: {free_bytes: 45, total_bytes: 44}
    flush: {milliseconds: 47, since_seconds: 48}
    freeze_look_ahead_milliseconds: 0
    incarnation: example-incarnation
    instance: shop-1
    job: {kind: Initialise, percent: 41, stage: example-stage}
    job_failure: example-job-failure
    keeps_serving: false
    mysqld: {kind: Starting}
    not_strict: [55]
    repairs: []
    seen: {epoch: 51, version: 50}
    self_fenced: {epoch: 54, version: 53}
    sequence: 48
    terminating: true
    told:
      acknowledge: Received
      cluster_uid: example-cluster-uid
      topology:
        ackers:
        - {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 81, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
        instances: 68
        k: 75
        primary: {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 74, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
        transition: example-transition
        watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-83
    volume: {kind: Locked}
    warnings: []
  unanswered_milliseconds: 84
- {source_silent_milliseconds: null, state: null, unanswered_milliseconds: 0}
- source_silent_milliseconds: null
  state:
    agent_version: example-agent-version
    alone: null
    archives: []
    cluster_uid: example-cluster-uid
    disk: {free_bytes: 0, total_bytes: 0}
    flush: null
    freeze_look_ahead_milliseconds: 0
    incarnation: example-incarnation
    instance: shop-1
    job: null
    job_failure: null
    keeps_serving: false
    mysqld: {kind: Starting}
    not_strict: []
    repairs:
    - {id: 1, message: example, reason: AppAccountRestored}
    seen: {epoch: 51, version: 50}
    self_fenced: null
    sequence: 0
    terminating: false
    told: null
    volume: {kind: Locked}
    warnings:
    - {message: example, reason: MemoryTables}
  unanswered_milliseconds: 0
- source_silent_milliseconds: null
  state:
    agent_version: example-agent-version
    alone: null
    archives: []
    cluster_uid: example-cluster-uid
    comparison:
      differences:
      - agreeing: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
        cause: {at_seconds: 3, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'}
        found_at_seconds: 2
        kind: Rows
        object: example
        primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
        replica: 4e11fa47-71ca-11e1-9e33-c80aa9429562
        version: 1
      last:
        equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
        finished_at_seconds: 2
        rows: 5
        skipped: [example]
        started_at_seconds: 1
        started_at_version: 3
        tables: 4
        unsettled: 6
      postponed: example
      progress: null
      proof: null
      running_since_seconds: 4
    disk: {free_bytes: 0, total_bytes: 0}
    flush: null
    freeze_look_ahead_milliseconds: 3
    incarnation: example-incarnation
    instance: shop-1
    job: null
    job_failure: null
    keeps_serving: true
    mysqld: {kind: Starting}
    not_strict: []
    orderly_stop: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
    repairs: []
    seen: {epoch: 2, version: 1}
    self_fenced: null
    sequence: 0
    terminating: false
    told: null
    volume: {kind: Locked}
    warnings: []
  unanswered_milliseconds: 0
- source_silent_milliseconds: null
  state:
    agent_version: example-agent-version
    alone: null
    application:
      logins: {kind: Succeeding}
      old_password_until_seconds: 3
    archives: []
    cluster_uid: example-cluster-uid
    comparison:
      differences:
      - agreeing: []
        cause: null
        found_at_seconds: 2
        kind: Object
        object: example
        primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
        replica: 4e11fa47-71ca-11e1-9e33-c80aa9429562
        version: 1
      last: null
      postponed: null
      progress:
        at_seconds: 4
        equal: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
        estimate: {percent: 5, total_seconds: 6}
      proof:
        primaries: [3e11fa47-71ca-11e1-9e33-c80aa9429562]
        servers: [4e11fa47-71ca-11e1-9e33-c80aa9429562]
      running_since_seconds: null
      unreproducible:
      - cause: {at_seconds: 7, gtid: '3e11fa47-71ca-11e1-9e33-c80aa9429562:9'}
        object: example
    disk: {free_bytes: 0, total_bytes: 0}
    flush: null
    freeze_look_ahead_milliseconds: 0
    incarnation: example-incarnation
    instance: shop-1
    job: null
    job_failure: null
    keeps_serving: false
    mysqld: {kind: Starting}
    not_strict: []
    repairs: []
    seen: {epoch: 2, version: 1}
    self_fenced: null
    sequence: 0
    terminating: false
    told: null
    volume: {kind: Locked}
    warnings: []
  unanswered_milliseconds: 0
- source_silent_milliseconds: null
  state:
    agent_version: '0.5.0'
    alone: null
    archives: []
    binlog_filters:
      active: binlog_do_db=a
      earlier: binlog_do_db=b
      source: [3e11fa47-71ca-11e1-9e33-c80aa9429562, binlog_do_db=c]
      survives_restart: true
    cluster_uid: example-cluster-uid
    comparison:
      differences:
      - agreeing: []
        cause: null
        found_at_seconds: 2
        kind: Account
        object: example
        primary: 3e11fa47-71ca-11e1-9e33-c80aa9429562
        replica: 4e11fa47-71ca-11e1-9e33-c80aa9429562
        version: 1
      last: null
      postponed: null
      progress: null
      proof: null
      running_since_seconds: null
    disk: {free_bytes: 0, total_bytes: 0}
    dying: true
    flush: null
    freeze_look_ahead_milliseconds: 0
    incarnation: example-incarnation
    instance: shop-1
    job: null
    job_failure: null
    keeps_serving: false
    mysqld: {kind: Starting}
    not_strict: []
    repairs: []
    seen: {epoch: 2, version: 1}
    self_fenced: null
    sequence: 0
    terminating: false
    told: null
    volume: {kind: Locked}
    warnings: []
  unanswered_milliseconds: 0
