- state:
    instance: shop-1
    agent_version: example-agent-version
    cluster_uid: example-cluster-uid
    incarnation: example-incarnation
    sequence: 48
    seen: {version: 50, epoch: 51}
    self_fenced: {version: 53, epoch: 54}
    not_strict: [55]
    volume: {kind: Locked}
    mysqld: {kind: Starting}
    terminating: true
    job: {kind: Initialise, stage: example-stage, percent: 41}
    job_failure: example-job-failure
    disk: {total_bytes: 44, free_bytes: 45}
    flush: {milliseconds: 47, since_seconds: 48}
    archives:
    - {name: example-name, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 52, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-54',
      bytes: 54, at_seconds: 55, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-57', reason: Trim}
    alone:
      stays: example-stays
      resumed: {version: 61, epoch: 62}
      resumed_at_seconds: 63
    told:
      cluster_uid: example-cluster-uid
      acknowledge: Received
      topology:
        instances: 68
        primary: {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
          port: 74}
        k: 75
        ackers:
        - {instance: shop-1, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, incarnation: example-incarnation, host: shop-1.shop.db.svc,
          port: 81}
        watermark: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-83
        transition: example-transition
  unanswered_milliseconds: 84
  source_silent_milliseconds: 85
- {state: null, unanswered_milliseconds: 0, source_silent_milliseconds: null}
