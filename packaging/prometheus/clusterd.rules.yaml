# Prometheus alert rules for clusterd: `rule_files: [clusterd.rules.yaml]`. The metrics
# use the same terms as `clusterctl status`, which suggests what to do.
groups:
  - name: clusterd
    rules:
      - alert: ClusterWithoutQuorum
        expr: clusterd_quorum == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum and cannot recover resources"
      - alert: ClusterNodeLost
        expr: max by (node) (clusterd_node_state{state="lost"}) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} is lost and may still run resources: clusterctl status"
      - alert: ClusterNodeOffline
        expr: max by (node) (clusterd_node_state{state="offline"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is offline"
      - alert: ClusterRemoteMembersDown
        expr: max by (state) (clusterd_remote_members{state=~"lost|offline"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} remote members are {{ $labels.state }}: clusterctl node list --state {{ $labels.state }}"
      - alert: ClusterResourceNotRunning
        expr: max by (resource) (clusterd_resource_running) < max by (resource) (clusterd_resource_expected)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.resource }} has fewer running instances than expected: clusterctl explain {{ $labels.resource }}"
      - alert: ClusterResourceBlocked
        expr: max by (resource) (clusterd_resource_state{state="blocked"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.resource }} could not be stopped: clusterctl explain {{ $labels.resource }}"
      - alert: ClusterResourceFailed
        expr: max by (resource, node) (clusterd_resource_failures) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.resource }} failed on {{ $labels.node }} and has not been cleaned up: clusterctl history"
      - alert: ClusterHoldForgotten
        expr: max by (kind, node, resource) (clusterd_hold) == 1
        for: 24h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.kind }} of {{ $labels.node }} {{ $labels.resource }} has been active for a day: clusterctl status"
      - alert: ClusterLinkDown
        expr: clusterd_peer_connected == 0 and on (instance) clusterd_quorum == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }}: clusterctl cluster health"
      - alert: ClusterCoordinatorChanges
        expr: changes(clusterd_raft_term[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "the coordinator changes frequently: check node load and the network"
      - alert: ClusterCaExpires
        expr: min by (job) (clusterd_ca_expiry_timestamp_seconds) - time() < 180 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the cluster CA expires within 180 days: clusterctl cluster key rotate"
      - alert: ClusterCaExpiresSoon
        expr: min by (job) (clusterd_ca_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {severity: critical}
        annotations:
          summary: "the cluster CA expires within 30 days or has expired: clusterctl cluster health"
      - alert: ClusterNodeCertificateExpires
        expr: (clusterd_node_certificate_expiry_timestamp_seconds < clusterd_ca_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {severity: critical}
        annotations:
          summary: "the certificate of {{ $labels.instance }} was not renewed and expires within 30 days: clusterctl cluster health"
      - alert: ClusterUserCertificateExpires
        expr: max by (job) (clusterd_user_certificates{state="expiring"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "the certificates of {{ $value }} users expire soon: clusterctl user list"
      - alert: LoadBalancerPoolDown
        expr: clusterd_lb_pool_usable_members == 0 and on (instance, balancer) clusterd_lb_proxy_active == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "pool {{ $labels.pool }} has no usable member: clusterctl lb show {{ $labels.balancer }}"
      - alert: LoadBalancerMemberFailing
        expr: max by (balancer, pool, member) (clusterd_lb_member_failing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pool }}/{{ $labels.member }} fails its health check: clusterctl lb show {{ $labels.balancer }}"
      - alert: LoadBalancerProxyUnhealthy
        expr: clusterd_lb_proxy_outdated == 1 or clusterd_lb_proxy_responding == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the proxy on {{ $labels.instance }} is outdated or does not respond: clusterctl lb show {{ $labels.balancer }}"
      - alert: LoadBalancerCertificateExpires
        expr: min by (balancer, secret) (clusterd_lb_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "a certificate of {{ $labels.balancer }} expires within 14 days: clusterctl secret set {{ $labels.secret }}"
