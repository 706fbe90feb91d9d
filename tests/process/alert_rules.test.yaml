# Unit tests of the alert rules with their real durations: `promtool test rules FILE`.
rule_files: [../../packaging/prometheus/clusterd.rules.yaml]
evaluation_interval: 30s
tests:
  - name: a cluster stays unreachable for longer than its last metrics are remembered
    interval: 1m
    input_series:
      - {series: 'up{job="shop", instance="a"}', values: '1 1 0x1600'}
      - {series: 'clusterd_build_info{job="shop", instance="a"}', values: '1 1 stale'}
      - {series: 'up{job="printers", instance="p"}', values: '0x1600'}
    promql_expr_test:
      - {expr: &firing 'count by (alertname, job) (ALERTS{alertstate="firing"})', eval_time: 2m}
      - {expr: *firing, eval_time: 3m, exp_samples: &shop [{labels: '{alertname="ClusterUnreachable", job="shop"}', value: 1}]}
      - {expr: *firing, eval_time: 26h, exp_samples: *shop}

  - name: daemons that never answered are known by the name of their job
    interval: 1m
    input_series:
      - {series: 'up{job="clusterd-new", instance="a"}', values: '0x10'}
      - {series: 'up{job="clusterd-old", instance="b"}', values: '0x10'}
      - {series: 'up{job="clusterd-old", instance="c"}', values: '1x10'}
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="ClusterUnreachable", job="clusterd-new"}', value: 1}
          - {labels: '{alertname="ClusterDaemonUnreachable", job="clusterd-old"}', value: 1}

  - name: no target is a daemon
    interval: 1m
    input_series:
      - {series: 'up{job="printers", instance="p"}', values: '1x10'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="ClusterNotMonitored"}', value: 1}]}

  - name: a problem of an unknown kind alerts once, and a healthy cluster does not hide it
    interval: 1m
    input_series:
      - {series: 'up{job="clusterd-a", instance="a1"}', values: '1x20'}
      - {series: 'clusterd_health{job="clusterd-a", instance="a1", state="OK"}', values: '0x20'}
      - {series: 'clusterd_health{job="clusterd-a", instance="a1", state="FAILED"}', values: '1x20'}
      - {series: 'clusterd_problem{job="clusterd-a", instance="a1", kind="new", severity="error", subject="web"}', values: '1x20'}
      - {series: 'clusterd_problem{job="clusterd-a", instance="a2", kind="new", severity="error", subject="web"}', values: '1x20'}
      - {series: 'clusterd_problem{job="clusterd-a", instance="a2", kind="disk-low", severity="warning", subject="node a2"}', values: '1x20'}
      - {series: 'clusterd_health{job="clusterd-b", instance="b1", state="OK"}', values: '1x20'}
      - {series: 'clusterd_health{job="clusterd-b", instance="b1", state="FAILED"}', values: '0x20'}
    alert_rule_test:
      - {alertname: ClusterError, eval_time: 30s}
      - alertname: ClusterError
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: clusterd-a, kind: new, subject: web, severity: critical}
            exp_annotations: {summary: "web: new: clusterctl status", description: Reported by a1 a2}
      - {alertname: ClusterWarning, eval_time: 4m}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ClusterFailed", job="clusterd-a"}', value: 1}
          - {labels: '{alertname="ClusterError", job="clusterd-a"}', value: 1}
          - {labels: '{alertname="ClusterWarning", job="clusterd-a"}', value: 1}

  - name: an isolated node does not declare the services down
    interval: 1m
    input_series:
      - {series: 'up{job="clusterd", instance="a"}', values: '1x20'}
      - {series: 'clusterd_quorum{job="clusterd", instance="a"}', values: '0x20'}
      - {series: 'clusterd_health{job="clusterd", instance="a", state="FAILED"}', values: '1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="ClusterWithoutQuorum", job="clusterd"}', value: 1}]}

  - name: a cluster is degraded, but no single problem lasts
    interval: 1m
    input_series:
      - {series: 'up{job="clusterd", instance="a"}', values: '1x12'}
      - {series: 'clusterd_health{job="clusterd", instance="a", state="OK"}', values: '0x12'}
      - {series: 'clusterd_problem{job="clusterd", instance="a", kind="x", severity="warning", subject="web"}', values: '1x3 stale _x3 1x3 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="ClusterDegraded", job="clusterd"}', value: 1}]}

  - name: risks that are no problem in the status
    interval: 1m
    input_series:
      - {series: 'up{job="clusterd", instance="a"}', values: '1x1450'}
      - {series: 'clusterd_hold{job="clusterd", instance="a", kind="standby", node="n1"}', values: '1x1450'}
      - {series: 'clusterd_raft_term{job="clusterd", instance="a"}', values: '1+1x1450'}
      - {series: 'clusterd_lb_proxy_responding{job="clusterd", instance="a", balancer="web"}', values: '0x1450'}
      - {series: 'clusterd_lb_certificate_expiry_timestamp_seconds{job="clusterd", instance="a", balancer="web", secret="pem"}', values: '1250000x1450'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m}
      - expr: *firing
        eval_time: 24h1m
        exp_samples:
          - {labels: '{alertname="ClusterHoldForgotten", job="clusterd"}', value: 1}
          - {labels: '{alertname="ClusterCoordinatorChanges", job="clusterd"}', value: 1}
          - {labels: '{alertname="LoadBalancerProxyUnhealthy", job="clusterd"}', value: 1}
          - {labels: '{alertname="LoadBalancerCertificateExpires", job="clusterd"}', value: 1}
