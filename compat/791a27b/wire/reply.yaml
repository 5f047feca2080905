- outcome: {kind: Done}
  state:
    instance: shop-1
    agent_version: example-agent-version
    cluster_uid: example-cluster-uid
    incarnation: example-incarnation
    sequence: 2
    seen: {version: 4, epoch: 5}
    self_fenced: {version: 7, epoch: 8}
    not_strict: [9]
    volume: {kind: Locked}
    mysqld: {kind: Starting}
    terminating: true
    job: {kind: Initialise, stage: example-stage, percent: 85}
    job_failure: example-job-failure
    disk: {total_bytes: 88, free_bytes: 89}
    flush: {milliseconds: 1, since_seconds: 2}
    archives:
    - {name: example-name, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 6, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-8',
      bytes: 8, at_seconds: 9, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-11', reason: Trim}
    alone:
      stays: example-stays
      resumed: {version: 15, epoch: 16}
      resumed_at_seconds: 17
    told:
      cluster_uid: example-cluster-uid
      acknowledge: Received
      topology:
        instances: 22
        primary: {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
          port: 28}
        k: 29
        ackers:
        - {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
          port: 35}
        watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37
        transition: example-transition
