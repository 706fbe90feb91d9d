"""Sample configurations with load balancers."""

SMALL = """\
load-balancers:
  web:
    address: 192.0.2.10
    listeners:
      http:
        port: 80
        members: [192.0.2.21:8080, 192.0.2.22:8080]
        check: {path: /health}
"""

CLOUD = """\
load-balancers:
  cloud:
    address: {ip: 203.0.113.10, prefix: 24, nic: bond0}
    listeners:
      https:
        port: 443
        tls: secret:cloud-pem
        members: [{resource: horizon-clone, port: 8080}]
        persistence: cookie
        routes:
          - {host: identity.example.org, pool: keystone}
          - {path: /server-status, reject: 403}
      mysql:
        port: 3306
        protocol: tcp
        members: [{resource: galera-clone, role: promoted}]
        algorithm: single
    pools:
      keystone:
        members: [{resource: keystone-clone, port: 5000}, {address: 192.0.2.99:5000, weight: 3, backup: true}]
        haproxy: {backend: [http-reuse always]}
resources:
  horizon: {agent: clusterd:Dummy}
  keystone: {agent: clusterd:Dummy}
  galera: {agent: clusterd:Dummy}
clones:
  horizon-clone: {resource: horizon}
  keystone-clone: {resource: keystone}
  galera-clone: {resource: galera, promotable: true}
"""  # noqa: E501  # Users write such lines.
