# Each cluster is named after its scenario. A test lists all alerts that should fire, using
# the production durations. Run with `cargo xtask test --tier alerts`.
rule_files: [../rules.yaml]
evaluation_interval: 1m

tests:
- name: a two-minute write outage pages, unless it is planned or unconfirmed
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="down",condition="Available",status="False"}', values: '0x4 1x9 0x9'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="down",situation="WritesWaiting"}', values: '_x5 1x9 stale'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="fails-over",condition="Available",status="False"}', values: '0x4 1 0x18'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="offline",condition="Available",status="False"}', values: '1x23'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="offline",situation="Offline"}', values: '1x23'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="paused",condition="Available",status="False"}', values: '1x23'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="paused",situation="Paused"}', values: '1x23'}
  # A cluster gets time to enable writes after a pause.
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="resumed",condition="Available",status="False"}', values: '1x7 0x15'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="resumed",situation="Paused"}', values: '1x4 stale'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="new",condition="Available",status="False"}', values: '1x23'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="new",situation="Bootstrapping"}', values: '1x23'}
  # The primary is writable but unreachable from the operator.
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="not-heard",condition="Available",status="Unknown"}', values: '1x7 0x15'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="not-heard",situation="PrimaryUnclear"}', values: '1x7 stale'}
  - {series: 'katazuke_agent_mysqld_read_only{namespace="db",cluster="not-heard",instance="shop-0"}', values: '0x23'}
  # The primary is unreachable and no instance is writable.
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="silent",condition="Available",status="Unknown"}', values: '_x10 1x4 0x8'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="silent",situation="PrimaryUnclear"}', values: '_x10 1x4 stale'}
  - {series: 'katazuke_agent_mysqld_read_only{namespace="db",cluster="silent",instance="shop-1"}', values: '1x23'}
  - {series: 'katazuke_leading', values: '1x23'}
  promql_expr_test:
  - {expr: &firing 'group by (alertname, namespace, cluster, instance) (ALERTS{alertstate="firing"})', eval_time: 6m}
  - expr: *firing
    eval_time: 7m
    exp_samples: [{labels: '{alertname="KatazukeWritesUnavailable",namespace="db",cluster="down"}', value: 1}]
  - expr: *firing
    eval_time: 13m
    exp_samples:
    - {labels: '{alertname="KatazukeWritesUnavailable",namespace="db",cluster="down"}', value: 1}
    - {labels: '{alertname="KatazukeWritesUnavailable",namespace="db",cluster="silent"}', value: 1}
  - {expr: *firing, eval_time: 15m}
  alert_rule_test:
  - eval_time: 8m
    alertname: KatazukeWritesUnavailable
    exp_alerts:
    - exp_labels: {severity: critical, namespace: db, cluster: down, condition: Available}
      exp_annotations:
        summary: MySQL cluster db/down is not accepting writes (WritesWaiting)
        description: >-
          Writes have been unavailable for two minutes, and Katazuke has not been able to fail over
          or restart the primary safely. Check status.why, then restore the instances, nodes or disk
          space it names. If the cluster is demoted, finish or cancel the move instead.
        runbook: docs/runbooks/KatazukeWritesUnavailable.md

- name: an alert keeps firing across an operator leader change
  interval: 30s
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="down",condition="Available",status="False",pod="a"}', values: '1x9 stale'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="down",condition="Available",status="False",pod="b"}', values: '_x11 1x9'}
  - {series: 'katazuke_leading', values: '1x30'}
  promql_expr_test:
  - expr: *firing
    eval_time: 4m
    exp_samples: &down [{labels: '{alertname="KatazukeWritesUnavailable",namespace="db",cluster="down"}', value: 1}]
  - {expr: *firing, eval_time: 5m, exp_samples: *down}
  - {expr: *firing, eval_time: 6m, exp_samples: *down}
  - {expr: *firing, eval_time: 7m, exp_samples: *down}

- name: manual recovery pages after one minute, with a single alert
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="lost",condition="Available",status="False"}', values: '1x9 0x9'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="lost",situation="Blocked"}', values: '1x9 stale'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="node-reboots",condition="Available",status="False"}', values: '1 0x18'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="node-reboots",situation="Blocked"}', values: '1 stale'}
  - {series: 'katazuke_leading', values: '1x20'}
  promql_expr_test:
  - {expr: *firing, eval_time: 0m}
  - expr: *firing
    eval_time: 1m
    exp_samples: &lost [{labels: '{alertname="KatazukeDecisionNeeded",namespace="db",cluster="lost"}', value: 1}]
  - {expr: *firing, eval_time: 9m, exp_samples: *lost}
  - {expr: *firing, eval_time: 10m}

- name: low disk space warns, then pages
  interval: 1m
  input_series:
  - {series: 'katazuke_agent_disk_total_bytes{namespace="db",cluster="fills",instance="fills-0"}', values: '100x60'}
  - {series: 'katazuke_agent_disk_free_bytes{namespace="db",cluster="fills",instance="fills-0"}', values: '14x29 4x9 80x20'}
  - {series: 'katazuke_agent_disk_total_bytes{namespace="db",cluster="fills",instance="fills-1"}', values: '100x60'}
  - {series: 'katazuke_agent_disk_free_bytes{namespace="db",cluster="fills",instance="fills-1"}', values: '80x60'}
  - {series: 'katazuke_agent_disk_total_bytes{namespace="db",cluster="has-room",instance="has-room-0"}', values: '100x60'}
  - {series: 'katazuke_agent_disk_free_bytes{namespace="db",cluster="has-room",instance="has-room-0"}', values: '16x60'}
  - {series: 'katazuke_agent_disk_total_bytes{namespace="db",cluster="sorts",instance="sorts-0"}', values: '100x60'}
  - {series: 'katazuke_agent_disk_free_bytes{namespace="db",cluster="sorts",instance="sorts-0"}', values: '50x4 4x4 50x50'}
  - {series: 'katazuke_leading', values: '1x60'}
  promql_expr_test:
  - {expr: *firing, eval_time: 9m}
  - {expr: *firing, eval_time: 14m}
  - expr: *firing
    eval_time: 15m
    exp_samples: [{labels: '{alertname="KatazukeDiskFilling",namespace="db",cluster="fills"}', value: 1}]
  - expr: *firing
    eval_time: 35m
    exp_samples:
    - {labels: '{alertname="KatazukeDiskFilling",namespace="db",cluster="fills"}', value: 1}
    - {labels: '{alertname="KatazukeDiskNearlyFull",namespace="db",cluster="fills"}', value: 1}
  - {expr: *firing, eval_time: 40m}

- name: a long creation alerts only when it stalls
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="new",condition="Available",status="False"}', values: '1x130'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="new",condition="Healthy",status="False"}', values: '1x130'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="new",condition="Durable",status="False"}', values: '1x130'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="new",condition="Progressing",status="True"}', values: '1x119 0x10'}
  - {series: 'katazuke_leading', values: '1x130'}
  promql_expr_test:
  - {expr: *firing, eval_time: 119m}
  - expr: *firing
    eval_time: 123m
    exp_samples: [{labels: '{alertname="KatazukeWritesUnavailable",namespace="db",cluster="new"}', value: 1}]

- name: reduced durability, impossible failover and an unhealthy hour warn
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="short",condition="Durable",status="False"}', values: '1x19 0x60'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="new",condition="Durable",status="False"}', values: '1x30 0x50'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="new",situation="Bootstrapping"}', values: '1x30'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="alone",condition="FailoverPossible",status="False"}', values: '1x19 0x60'}
  - {series: 'katazuke_cluster_acknowledgements{namespace="db",cluster="alone"}', values: '1x80'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="one-instance",condition="FailoverPossible",status="False"}', values: '1x80'}
  - {series: 'katazuke_cluster_acknowledgements{namespace="db",cluster="one-instance"}', values: '0x80'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="replica-gone",condition="Healthy",status="False"}', values: '1x65 0x20'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="cloned",condition="Healthy",status="False"}', values: '1x50 0x40'}
  - {series: 'katazuke_leading', values: '1x90'}
  promql_expr_test:
  - {expr: *firing, eval_time: 14m}
  - expr: *firing
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="KatazukeNotDurable",namespace="db",cluster="short"}', value: 1}
    - {labels: '{alertname="KatazukeFailoverImpossible",namespace="db",cluster="alone"}', value: 1}
  - {expr: *firing, eval_time: 20m}
  - {expr: *firing, eval_time: 59m}
  - expr: *firing
    eval_time: 60m
    exp_samples: [{labels: '{alertname="KatazukeClusterUnhealthy",namespace="db",cluster="replica-gone"}', value: 1}]
  - {expr: *firing, eval_time: 66m}

- name: failing logins page, unless they are brief or unchecked
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="shop",condition="LoginsSucceed",status="False"}', values: '1x4 0x5'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="burst",condition="LoginsSucceed",status="False"}', values: '0 1 0x8'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="old",condition="LoginsSucceed",status="Unknown"}', values: '1x10'}
  - {series: 'katazuke_leading', values: '1x10'}
  promql_expr_test:
  - {expr: *firing, eval_time: 1m}
  - expr: *firing
    eval_time: 3m
    exp_samples: [{labels: '{alertname="KatazukeLoginsFailing",namespace="db",cluster="shop"}', value: 1}]
  - {expr: *firing, eval_time: 6m}

- name: a lasting difference warns, and so does a missing proof unless comparisons are off
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="shop",condition="InstancesEqual",status="False"}', values: '1x19 0x20'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="late",condition="InstancesEqual",status="Unknown"}', values: '1x1440'}
  - {series: 'katazuke_cluster_proven_equal_timestamp_seconds{namespace="db",cluster="late"}', values: '0x1440'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="off",condition="InstancesEqual",status="Unknown"}', values: '1x1440'}
  - {series: 'katazuke_leading', values: '1x1440'}
  promql_expr_test:
  - {expr: *firing, eval_time: 14m}
  - expr: *firing
    eval_time: 15m
    exp_samples: [{labels: '{alertname="KatazukeInstancesDiffer",namespace="db",cluster="shop"}', value: 1}]
  - {expr: *firing, eval_time: 23h}
  - expr: *firing
    eval_time: 24h
    exp_samples: [{labels: '{alertname="KatazukeInstancesNotCompared",namespace="db",cluster="late"}', value: 1}]

- name: a long comparison warns only a day after it has stalled
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="large",condition="InstancesEqual",status="Unknown"}', values: '1x1500'}
  - {series: 'katazuke_cluster_proven_equal_timestamp_seconds{namespace="db",cluster="large"}', values: '0x1500'}
  - {series: 'katazuke_cluster_proof_in_progress{namespace="db",cluster="large"}', values: '1x59 0x1440'}
  - {series: 'katazuke_leading', values: '1x1500'}
  promql_expr_test:
  - {expr: *firing, eval_time: 24h59m}
  - expr: *firing
    eval_time: 25h
    exp_samples: [{labels: '{alertname="KatazukeInstancesNotCompared",namespace="db",cluster="large"}', value: 1}]

- name: persistent errant transactions and lag warn per instance
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_errant_transactions{namespace="db",cluster="shop",instance="shop-1"}', values: '2x19 0x20'}
  - {series: 'katazuke_cluster_errant_transactions{namespace="db",cluster="shop",instance="shop-2"}', values: '2x8 0x30'}
  - {series: 'katazuke_agent_mysqld_lag_seconds{namespace="db",cluster="shop",instance="shop-2"}', values: '301x19 0x20'}
  - {series: 'katazuke_agent_mysqld_lag_seconds{namespace="db",cluster="shop",instance="shop-1"}', values: '299x40'}
  - {series: 'katazuke_agent_mysqld_lag_seconds{namespace="db",cluster="paused",instance="paused-1"}', values: '301x19 0x20'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="paused",situation="Paused"}', values: '1x40'}
  - {series: 'katazuke_leading', values: '1x40'}
  promql_expr_test:
  - {expr: *firing, eval_time: 9m}
  - expr: *firing
    eval_time: 10m
    exp_samples: [{labels: '{alertname="KatazukeErrantTransactions",namespace="db",cluster="shop",instance="shop-1"}', value: 1}]
  - expr: *firing
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="KatazukeErrantTransactions",namespace="db",cluster="shop",instance="shop-1"}', value: 1}
    - {labels: '{alertname="KatazukeReplicationLag",namespace="db",cluster="shop",instance="shop-2"}', value: 1}
  - {expr: *firing, eval_time: 20m}

- name: sustained fsync latency warns per instance, a temporary spike does not
  interval: 1m
  input_series:
  - {series: 'katazuke_agent_disk_flush_seconds{namespace="db",cluster="shop",instance="shop-0"}', values: '0.002x4 0.2x19 0.002x20'}
  - {series: 'katazuke_agent_disk_flush_seconds{namespace="db",cluster="shop",instance="shop-1"}', values: '0.09x45'}
  - {series: 'katazuke_agent_disk_flush_seconds{namespace="db",cluster="backed-up",instance="backed-up-0"}', values: '0.002x4 3x13 0.002x26'}
  - {series: 'katazuke_agent_disk_flush_seconds{namespace="db",cluster="paused",instance="paused-0"}', values: '0.2x45'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="paused",situation="Paused"}', values: '1x45'}
  - {series: 'katazuke_leading', values: '1x45'}
  promql_expr_test:
  - {expr: *firing, eval_time: 19m}
  - expr: *firing
    eval_time: 20m
    exp_samples: [{labels: '{alertname="KatazukeDiskSlow",namespace="db",cluster="shop",instance="shop-0"}', value: 1}]
  - {expr: *firing, eval_time: 26m}

- name: five primary changes in an hour warn, a recreated cluster does not
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_epoch{namespace="db",cluster="flaps",pod="a"}', values: '3x9 4x4 5x4 6x4 stale'}
  - {series: 'katazuke_cluster_epoch{namespace="db",cluster="flaps",pod="b"}', values: '_x25 7x4 8x90'}
  - {series: 'katazuke_cluster_epoch{namespace="db",cluster="upgraded"}', values: '3x9 4x100'}
  - {series: 'katazuke_cluster_epoch{namespace="db",cluster="made-anew"}', values: '9x9 1x100'}
  - {series: 'katazuke_leading', values: '1x120'}
  promql_expr_test:
  - {expr: *firing, eval_time: 29m}
  - expr: *firing
    eval_time: 30m
    exp_samples: [{labels: '{alertname="KatazukePrimaryChangesOften",namespace="db",cluster="flaps"}', value: 1}]
  - {expr: *firing, eval_time: 70m}

- name: an unusable HA record, an unapplied spec and an update loop warn
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="restored",situation="StatusBehind"}', values: '1x9 stale'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="edited",condition="Available",status="Unknown"}', values: '1x9 0x30'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="refused",condition="Reconciled",status="False"}', values: '1x19 0x20'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="no-secret",condition="ReferencesResolved",status="False"}', values: '1x19 0x20'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="at-quota",condition="VolumesCanGrow",status="False"}', values: '1x19 0x20'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="resized-late",condition="VolumesCanGrow",status="False"}', values: '1x9 0x30'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="fought-over",condition="ReconcileUnstable",status="True"}', values: '1x12 0x30'}
  # The operator yielded the field, so there is no update loop.
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="yielded",condition="FieldConflict",status="True"}', values: '1x40'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="yielded",condition="ReconcileUnstable",status="False"}', values: '1x40'}
  - {series: 'katazuke_leading', values: '1x40'}
  promql_expr_test:
  - {expr: *firing, eval_time: 4m}
  - expr: *firing
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="KatazukeRecordUnusable",namespace="db",cluster="restored"}', value: 1}
    - {labels: '{alertname="KatazukeRecordUnusable",namespace="db",cluster="edited"}', value: 1}
  - expr: *firing
    eval_time: 10m
    exp_samples: [{labels: '{alertname="KatazukeObjectFoughtOver",namespace="db",cluster="fought-over"}', value: 1}]
  - expr: *firing
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="KatazukeNotReconciled",namespace="db",cluster="refused"}', value: 1}
    - {labels: '{alertname="KatazukeNotReconciled",namespace="db",cluster="no-secret"}', value: 1}
    - {labels: '{alertname="KatazukeNotReconciled",namespace="db",cluster="at-quota"}', value: 1}
  - {expr: *firing, eval_time: 20m}

- name: an expiring certificate warns
  interval: 1m
  # Test time starts at 0, so these expire in 13 and 15 days.
  input_series:
  - {series: 'katazuke_agent_certificate_expiry_time_seconds{namespace="db",cluster="not-renewed",instance="shop-0"}', values: '1123200x70 7776000x20'}
  - {series: 'katazuke_agent_certificate_expiry_time_seconds{namespace="db",cluster="renewed-late",instance="shop-0"}', values: '1296000x90'}
  - {series: 'katazuke_cluster_authority_expiry_time_seconds{namespace="db",cluster="old"}', values: '1123200x70 7776000x20'}
  - {series: 'katazuke_leading', values: '1x90'}
  promql_expr_test:
  - {expr: *firing, eval_time: 59m}
  - expr: *firing
    eval_time: 60m
    exp_samples:
    - {labels: '{alertname="KatazukeCertificateEnding",namespace="db",cluster="not-renewed"}', value: 1}
    - {labels: '{alertname="KatazukeCertificateEnding",namespace="db",cluster="old"}', value: 1}
  - {expr: *firing, eval_time: 71m}

- name: a user's certificate warns in the last sixth of its lifetime
  interval: 1m
  # 13 of 90 days remain, and 8 of 24 hours.
  input_series:
  - {series: 'katazuke_cluster_server_certificate_expiry_time_seconds{namespace="db",cluster="overdue"}', values: '1123200x70 7776000x20'}
  - {series: 'katazuke_cluster_server_certificate_lifetime_seconds{namespace="db",cluster="overdue"}', values: '7776000x90'}
  - {series: 'katazuke_cluster_authority_expiry_time_seconds{namespace="db",cluster="overdue"}', values: '315360000x90'}
  - {series: 'katazuke_cluster_server_certificate_expiry_time_seconds{namespace="db",cluster="daily"}', values: '28800x90'}
  - {series: 'katazuke_cluster_server_certificate_lifetime_seconds{namespace="db",cluster="daily"}', values: '86400x90'}
  - {series: 'katazuke_leading', values: '1x90'}
  promql_expr_test:
  - {expr: *firing, eval_time: 59m}
  - expr: *firing
    eval_time: 60m
    exp_samples:
    - {labels: '{alertname="KatazukeCertificateEnding",namespace="db",cluster="overdue"}', value: 1}
  - {expr: *firing, eval_time: 71m}

- name: an eight-hour pause warns, even across leader changes
  interval: 5m
  input_series:
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="forgotten",situation="Paused",pod="a"}', values: '1x50 stale'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="forgotten",situation="Paused",pod="b"}', values: '_x51 1x50 stale'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="worked-on",situation="Paused",pod="a"}', values: '1x50 stale'}
  - {series: 'katazuke_leading', values: '1x120'}
  promql_expr_test:
  - {expr: *firing, eval_time: 479m}
  - expr: *firing
    eval_time: 480m
    exp_samples: [{labels: '{alertname="KatazukePauseForgotten",namespace="db",cluster="forgotten"}', value: 1}]
  - {expr: *firing, eval_time: 530m}

- name: a failed game day warns until a run passes
  interval: 1m
  input_series:
  - {series: 'katazuke_gameday_last_verdict{namespace="db",cluster="shop",verdict="Fail"}', values: '_x5 1x4 stale'}
  - {series: 'katazuke_gameday_last_verdict{namespace="db",cluster="shop",verdict="Pass"}', values: '1x4 stale _x5 1x9'}
  - {series: 'katazuke_gameday_last_verdict{namespace="db",cluster="mall",verdict="Aborted"}', values: '_x5 1x4 stale'}
  - {series: 'katazuke_leading', values: '1x20'}
  promql_expr_test:
  - {expr: *firing, eval_time: 4m}
  - expr: *firing
    eval_time: 6m
    exp_samples:
    - {labels: '{alertname="KatazukeGameDayFailed",namespace="db",cluster="mall"}', value: 1}
    - {labels: '{alertname="KatazukeGameDayFailed",namespace="db",cluster="shop"}', value: 1}
  - {expr: *firing, eval_time: 15m}

- name: the connection reserve does not hide exhausted connections
  interval: 1m
  input_series:
  - {series: 'mysql_global_status_threads_connected{namespace="db",cluster="shop",instance="shop-0"}', values: '100x9'}
  - {series: 'mysql_global_variables_max_connections{namespace="db",cluster="shop",instance="shop-0"}', values: '116x9'}
  - {series: 'mysql_global_variables_max_user_connections{namespace="db",cluster="shop",instance="shop-0"}', values: '1x9'}
  - {series: 'mysql_global_status_threads_connected{namespace="db",cluster="shop",instance="shop-1"}', values: '100x9'}
  - {series: 'mysql_global_variables_max_connections{namespace="db",cluster="shop",instance="shop-1"}', values: '116x9'}
  - {series: 'mysql_global_variables_max_user_connections{namespace="db",cluster="shop",instance="shop-1"}', values: '100x9'}
  - {series: 'katazuke_leading', values: '1x9'}
  promql_expr_test:
  - expr: *firing
    eval_time: 5m
    exp_samples: [{labels: '{alertname="KatazukeConnectionsExhausted",namespace="db",cluster="shop",instance="shop-0"}', value: 1}]

- name: nearly exhausted connections warn per instance
  interval: 1m
  input_series:
  - {series: 'mysql_global_status_threads_connected{namespace="db",cluster="shop",instance="shop-0"}', values: '91x9 20x9'}
  - {series: 'mysql_global_variables_max_connections{namespace="db",cluster="shop",instance="shop-0"}', values: '100x20'}
  - {series: 'mysql_global_status_threads_connected{namespace="db",cluster="shop",instance="shop-1"}', values: '89x20'}
  - {series: 'mysql_global_variables_max_connections{namespace="db",cluster="shop",instance="shop-1"}', values: '100x20'}
  - {series: 'katazuke_leading', values: '1x20'}
  promql_expr_test:
  - {expr: *firing, eval_time: 4m}
  - expr: *firing
    eval_time: 5m
    exp_samples: [{labels: '{alertname="KatazukeConnectionsExhausted",namespace="db",cluster="shop",instance="shop-0"}', value: 1}]
  - {expr: *firing, eval_time: 10m}
