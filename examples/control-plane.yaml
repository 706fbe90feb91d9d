# A control plane on three nodes: one address, HAProxy on every node, and behind
# it an API service on every node.
#
#   client -> 203.0.113.10:80 (vip) -> haproxy on the same node -> api on any node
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
  # The virtual IP for clients. The kernel removes it when this node loses quorum, so it
  # is never on two nodes.
  vip:
    agent: clusterd:VIP
    params:
      ip: 203.0.113.10
      prefix: 24
      nic: eth0
    operations:
      monitor: {interval: 10s}

  # Cloned on every node; each instance runs independently of the others.
  haproxy:
    agent: clusterd:HAProxy
    params:
      config: /etc/haproxy/haproxy.cfg
    operations:
      monitor: {interval: 10s}

  api:
    agent: clusterd:ApiService
    params:
      command: python3 /srv/api/server.py --port 8080
      url: http://127.0.0.1:8080/health
    operations:
      monitor: {interval: 10s}

clones:
  haproxy-clone:
    resource: haproxy
  api-clone:
    resource: api

constraints:
  colocation:
    # Run the virtual IP only where HAProxy is running.
    - resource: vip
      with: haproxy-clone
      score: mandatory
