- outcome: {kind: Done}
  state:
    agent_version: example-agent-version
    alone:
      resumed: {epoch: 16, version: 15}
      resumed_at_seconds: 17
      stays: example-stays
    archives:
    - {at_seconds: 9, bytes: 8, epoch: 6, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-8', kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-11',
      name: example-name, reason: Trim, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
    cluster_uid: example-cluster-uid
    disk: {free_bytes: 89, total_bytes: 88}
    flush: {milliseconds: 1, since_seconds: 2}
    freeze_look_ahead_milliseconds: 0
    incarnation: example-incarnation
    instance: shop-1
    job: {kind: Initialise, percent: 85, stage: example-stage}
    job_failure: example-job-failure
    keeps_serving: false
    mysqld: {kind: Starting}
    not_strict: [9]
    repairs: []
    seen: {epoch: 5, version: 4}
    self_fenced: {epoch: 8, version: 7}
    sequence: 2
    terminating: true
    told:
      acknowledge: Received
      cluster_uid: example-cluster-uid
      topology:
        ackers:
        - {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 35, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
        instances: 22
        k: 29
        primary: {host: shop-1.shop.db.svc, incarnation: example-incarnation, instance: shop-1, port: 28, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
        transition: example-transition
        watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37
    volume: {kind: Locked}
    warnings: []
