# Prometheus alert rules for clusterd. Use one scrape job for each cluster.
groups:
  - name: clusterd
    rules:
      # `up` of the targets that are clusterd daemons: those of a job whose name starts
      # with "clusterd", and those that have ever answered as one.
      - record: clusterd:up
        expr: |
          up{job=~"clusterd.*"}
          or up and on (job, instance) (clusterd_build_info or last_over_time(clusterd:up[1d]))
      - alert: ClusterUnreachable
        expr: max by (job) (clusterd:up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "no daemon of {{ $labels.job }} responds: the whole cluster may be down"
      - alert: ClusterDaemonUnreachable
        expr: clusterd:up == 0 and on (job) clusterd:up == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped: clusterctl status"
      - alert: ClusterNotMonitored
        expr: absent(clusterd:up)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus knows no clusterd daemon: check the scrape configuration"

      # The health and the problems of `clusterctl status`, whatever their kind.
      - alert: ClusterWithoutQuorum
        expr: clusterd_quorum == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum and cannot recover resources"
      - alert: ClusterFailed
        expr: max by (job) (clusterd_health{state="FAILED"} unless on (job, instance) clusterd_quorum == 0) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "a service of {{ $labels.job }} is down: clusterctl status"
      - alert: ClusterError
        expr: max by (job, kind, subject) (clusterd_problem{severity="error"})
        for: 1m
        labels: {severity: critical}
        annotations: &problem
          summary: "{{ $labels.subject }}: {{ $labels.kind }}: clusterctl status"
          description: >-
            Reported by
            {{- range printf "group by (instance) (clusterd_problem{job=%q,kind=%q,subject=%q})" $labels.job $labels.kind $labels.subject | query | sortByLabel "instance" }}
            {{ .Labels.instance }}{{ end }}
      - alert: ClusterWarning
        expr: max by (job, kind, subject) (clusterd_problem{severity="warning"})
        for: 5m
        labels: {severity: warning}
        annotations: *problem
      # Problems that keep changing their kind, and daemons before 0.3.0.
      - alert: ClusterDegraded
        expr: |
          min by (job) (clusterd_health{state="OK"}) == 0
          unless on (job) ALERTS{alertname=~"Cluster(WithoutQuorum|Failed|Error|Warning)", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has not been healthy for 10 minutes: clusterctl status"

      # Risks that are no problem in `clusterctl status`.
      - alert: ClusterHoldForgotten
        expr: max by (job, kind, node, resource) (clusterd_hold) == 1
        for: 24h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.kind }} of {{ $labels.node }} {{ $labels.resource }} has been active for a day: clusterctl status"
      - alert: ClusterCoordinatorChanges
        expr: changes(clusterd_raft_term[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "the coordinator changes frequently: check node load and the network"
      - alert: LoadBalancerProxyUnhealthy
        expr: clusterd_lb_proxy_responding == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the proxy on {{ $labels.instance }} does not respond: clusterctl lb show {{ $labels.balancer }}"
      - alert: LoadBalancerCertificateExpires
        expr: min by (job, balancer, secret) (clusterd_lb_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "a certificate of {{ $labels.balancer }} expires within 14 days: clusterctl secret set {{ $labels.secret }}"
