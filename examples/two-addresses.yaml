# Two virtual IPs that share the load: on different nodes while both are online, and
# both on the survivor when one is lost. HAProxy runs with a hand-written configuration,
# such as haproxy.cfg in this directory.

resources:
  vip-a:
    agent: clusterd:VIP
    params: {ip: 203.0.113.10, prefix: 24, nic: eth0}
  vip-b:
    agent: clusterd:VIP
    params: {ip: 203.0.113.11, prefix: 24, nic: eth0}
  haproxy:
    agent: clusterd:HAProxy

clones:
  haproxy-clone: {resource: haproxy}

constraints:
  colocation:
    - {resource: vip-a, with: haproxy-clone}
    - {resource: vip-b, with: haproxy-clone}
    # Not mandatory, so that both can still run on a single node.
    - {resource: vip-b, apart-from: vip-a, score: 100}
