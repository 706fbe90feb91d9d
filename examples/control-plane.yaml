# A control plane on three nodes: a load balancer in front of an API service that runs
# on every node.
#
#   client -> 203.0.113.10:80 (web) -> HAProxy on the same node -> api on any node
#
# Check it with `clusterctl config validate -f control-plane.yaml`, see what would
# happen with `config apply --dry-run`, and apply it with `config apply`.

cluster:
  name: control-plane

defaults:
  # These are the default values, shown for reference. With stickiness 1, a resource
  # stays on its node unless another node scores higher.
  stickiness: 1
  migration-threshold: 3
  failure-timeout: 10m

resources:
  api:
    agent: clusterd:ApiService
    params:
      command: python3 /srv/api/server.py --port 8080
      url: http://127.0.0.1:8080/health
    operations:
      monitor: {interval: 10s}

clones:
  api-clone:
    resource: api

load-balancers:
  # Expands to the virtual IP `web` and the clone `web-proxy`, which runs HAProxy. The
  # kernel removes the address when its node loses quorum, so it is never on two nodes.
  web:
    address: {ip: 203.0.113.10, prefix: 24, nic: eth0}
    listeners:
      http:
        port: 80
        # Every node on which the API runs, including nodes that join later.
        members: [{resource: api-clone, port: 8080}]
        # The timeout also limits a client's wait for a member that has lost power.
        check: {path: /health, timeout: 100ms}
