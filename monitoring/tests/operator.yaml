# Tests of the operator-wide alerts. See clusters.yaml for the conventions.
rule_files: [../rules.yaml]
evaluation_interval: 1m

tests:
- name: a missing leader pages, a leader with a standby does not
  interval: 1m
  input_series:
  - {series: 'katazuke_leading{pod="a"}', values: '1x9 0x9 stale'}
  - {series: 'katazuke_leading{pod="b"}', values: '0x9 0x4 1x3 stale _x9 1x9'}
  promql_expr_test:
  - {expr: &firing 'group by (alertname, namespace, cluster, instance, reason) (ALERTS{alertstate="firing"})', eval_time: 9m}
  - {expr: *firing, eval_time: 12m}
  - expr: *firing
    eval_time: 13m
    exp_samples: &nobody [{labels: '{alertname="KatazukeOperatorNotLeading"}', value: 1}]
  - {expr: *firing, eval_time: 15m}
  # Both operators are down and their series have disappeared.
  - {expr: *firing, eval_time: 25m, exp_samples: *nobody}
  - {expr: *firing, eval_time: 30m}

- name: a partitioned operator raises one warning for all clusters
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="one",situation="PrimaryUnclear"}', values: '1x65 stale'}
  - {series: 'katazuke_cluster_situation{namespace="db",cluster="two",situation="PrimaryUnclear"}', values: '1x65 stale'}
  - {series: 'katazuke_agent_mysqld_read_only{namespace="db",cluster="one",instance="one-0"}', values: '0x90'}
  - {series: 'katazuke_agent_mysqld_read_only{namespace="db",cluster="two",instance="two-0"}', values: '0x90'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="two",condition="Healthy",status="False"}', values: '1x65 0x20'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="two",condition="FailoverPossible",status="False"}', values: '1x65 0x20'}
  - {series: 'katazuke_cluster_acknowledgements{namespace="db",cluster="two"}', values: '1x90'}
  - {series: 'katazuke_leading', values: '1x90'}
  promql_expr_test:
  - {expr: *firing, eval_time: 9m}
  - {expr: *firing, eval_time: 10m, exp_samples: &deaf [{labels: '{alertname="KatazukePrimaryUnclear"}', value: 1}]}
  - {expr: *firing, eval_time: 65m, exp_samples: *deaf}
  - {expr: *firing, eval_time: 66m}

- name: persistent API errors warn, expected errors do not
  interval: 1m
  input_series:
  - {series: 'katazuke_errors_total{step="clustering",reason="WriteStatus"}', values: '0+3x20 60x30'}
  - {series: 'katazuke_errors_total{step="act",reason="WriteRecord"}', values: '0x5 4x40'}
  - {series: 'katazuke_errors_total{step="act",reason="RecordConflict"}', values: '0+3x40'}
  - {series: 'katazuke_leading', values: '1x50'}
  promql_expr_test:
  - {expr: *firing, eval_time: 15m}
  - {expr: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="KatazukeApiRefuses",reason="WriteStatus"}', value: 1}]}
  - {expr: *firing, eval_time: 26m}

- name: a panic warns immediately, for one hour
  interval: 1m
  input_series:
  - {series: 'katazuke_panics_total{pod="a"}', values: '0x9 1x90'}
  - {series: 'katazuke_panics_total{pod="b"}', values: '5x100'}
  - {series: 'katazuke_leading', values: '1x100'}
  promql_expr_test:
  - {expr: *firing, eval_time: 9m}
  - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="KatazukePanicked"}', value: 1}]}
  - {expr: *firing, eval_time: 71m}

- name: unscraped serving instances raise one warning
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_role{namespace="db",cluster="shop",instance="shop-0",role="Primary"}', values: '1x40'}
  - {series: 'katazuke_cluster_role{namespace="db",cluster="shop",instance="shop-1",role="Replica"}', values: '1x40'}
  - {series: 'katazuke_agent_uptime_seconds{namespace="db",cluster="shop",instance="shop-0"}', values: '0+60x40'}
  - {series: 'katazuke_agent_uptime_seconds{namespace="db",cluster="shop",instance="shop-1"}', values: '0+60x4 stale _x15 0+60x20'}
  - {series: 'katazuke_leading', values: '1x40'}
  promql_expr_test:
  - {expr: *firing, eval_time: 19m}
  - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="KatazukeInstancesNotScraped"}', value: 1}]}
  - {expr: *firing, eval_time: 21m}

- name: a missing game day controller or missed runs raise one warning
  interval: 1m
  input_series:
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="one",condition="GameDaysAllowed",status="True"}', values: '1x90'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="two",condition="GameDaysAllowed",status="True"}', values: '1x90'}
  - {series: 'katazuke_cluster_condition{namespace="db",cluster="off",condition="GameDaysAllowed",status="True"}', values: '0x90'}
  - {series: 'katazuke_gameday_leading{pod="a"}', values: '1x9 stale _x19 0x60'}
  - {series: 'katazuke_gameday_leading{pod="b"}', values: '_x30 1x60'}
  - {series: 'katazuke_gameday_missed{namespace="db",cluster="one"}', values: '0x9 stale _x19 1x30 0x30'}
  - {series: 'katazuke_leading', values: '1x90'}
  promql_expr_test:
  - {expr: *firing, eval_time: 24m}
  - {expr: *firing, eval_time: 25m, exp_samples: &unrun [{labels: '{alertname="KatazukeGameDaysNotRun"}', value: 1}]}
  - {expr: *firing, eval_time: 50m, exp_samples: *unrun}
  - {expr: *firing, eval_time: 65m}
