# An OpenStack control plane on three nodes, plus compute nodes.
#
#   client -> 192.0.2.10 (vip) -> HAProxy on the same node -> APIs on any control node
#                                                          -> one Galera node at a time
#
# HAProxy routes the requests. The cluster restarts services that die or stop
# responding, and moves the virtual IP when a node is lost. The units are those of
# Debian's packages; disable them (`systemctl disable`), because the cluster starts
# them. See docs/howto/run-openstack.md.

cluster:
  name: cloud
  properties:
    # Resources run only where `constraints` allow. A new compute node then needs only
    # its attribute, set here or with `clusterctl node label`.
    symmetric: false

nodes:
  control1: {attributes: {role: control}}
  control2: {attributes: {role: control}}
  control3: {attributes: {role: control}}
  compute1: {attributes: {role: compute}}
  compute2: {attributes: {role: compute}}

resources:
  vip:
    agent: clusterd:VIP
    params: {ip: 192.0.2.10, prefix: 24, nic: eth0}
  haproxy:
    agent: clusterd:HAProxy

  # Infrastructure services.
  galera:
    agent: clusterd:Galera
    params: &members
      members: control1=192.0.2.1 control2=192.0.2.2 control3=192.0.2.3
  rabbitmq:
    agent: clusterd:RabbitMQ
    params: {members: control1 control2 control3, cookie: "secret:rabbitmq"}
  memcached: {agent: "systemd:memcached"}

  # APIs are monitored over HTTP. Not every /healthcheck tests the database, which is
  # good: a slow database would otherwise restart every API on every node.
  keystone:
    agent: clusterd:ApiService
    params: {unit: keystone, url: "http://127.0.0.1:5000/healthcheck"}
  glance-api:
    agent: clusterd:ApiService
    params: {unit: glance-api, url: "http://127.0.0.1:9292/healthcheck"}
  placement-api:
    agent: clusterd:ApiService
    params: {unit: placement-api, url: "http://127.0.0.1:8778/"}
  nova-api:
    agent: clusterd:ApiService
    params: {unit: nova-api, url: "http://127.0.0.1:8774/"}
  nova-api-metadata:
    agent: clusterd:ApiService
    params: {unit: nova-api-metadata, url: "http://127.0.0.1:8775/"}
  neutron-api:
    agent: clusterd:ApiService
    params: {unit: neutron-api, url: "http://127.0.0.1:9696/healthcheck"}
  cinder-api:
    agent: clusterd:ApiService
    params: {unit: cinder-api, url: "http://127.0.0.1:8776/healthcheck"}

  # Workers read from the message queue and have no endpoint to check.
  nova-scheduler: {agent: "systemd:nova-scheduler"}
  nova-conductor: {agent: "systemd:nova-conductor"}
  neutron-rpc-server: {agent: "systemd:neutron-rpc-server"}
  cinder-scheduler: {agent: "systemd:cinder-scheduler"}

  # Only one instance may manage the volumes. It starts elsewhere only once the old one
  # has certainly stopped, even if that node is merely partitioned.
  cinder-volume: {agent: "systemd:cinder-volume"}

  # On compute nodes.
  nova-compute: {agent: "systemd:nova-compute"}
  neutron-agent: {agent: "systemd:neutron-openvswitch-agent"}

clones:
  haproxies: {resource: haproxy}
  galera-cluster: {resource: galera, promotable: true, promoted-max: 3}
  rabbitmq-cluster: {resource: rabbitmq}
  memcacheds: {resource: memcached}
  keystones: {resource: keystone}
  glance-apis: {resource: glance-api}
  placement-apis: {resource: placement-api}
  nova-apis: {resource: nova-api}
  nova-metadata-apis: {resource: nova-api-metadata}
  neutron-apis: {resource: neutron-api}
  cinder-apis: {resource: cinder-api}
  nova-schedulers: {resource: nova-scheduler}
  nova-conductors: {resource: nova-conductor}
  neutron-rpc-servers: {resource: neutron-rpc-server}
  cinder-schedulers: {resource: cinder-scheduler}
  nova-computes: {resource: nova-compute}
  neutron-agents: {resource: neutron-agent}

tags:
  control: [
    vip, haproxies, galera-cluster, rabbitmq-cluster, memcacheds, keystones,
    glance-apis, placement-apis, nova-apis, nova-metadata-apis, neutron-apis,
    cinder-apis, nova-schedulers, nova-conductors, neutron-rpc-servers,
    cinder-schedulers, cinder-volume,
  ]
  compute: [nova-computes, neutron-agents]

constraints:
  location:
    - {resource: control, when: {attribute: role, value: control}, score: 0}
    - {resource: compute, when: {attribute: role, value: compute}, score: 0}
  colocation:
    # Run the virtual IP only where HAProxy is running.
    - {resource: vip, with: haproxies}
  order:
    # These orders matter in a cold start. They are optional, so a later restart of the
    # first resource does not restart the second. A start that still comes too early
    # fails and is retried.
    - {first: haproxies, then: vip, kind: optional}
    # Placement does not recover from a database error while it loads.
    - {first: galera-cluster, first-action: promote, then: placement-apis, then-action: start, kind: optional}
    # Nova's workers exit if Keystone or Placement does not respond during their start.
    - {first: keystones, then: nova-conductors, kind: optional}
    - {first: keystones, then: nova-schedulers, kind: optional}
    - {first: placement-apis, then: nova-conductors, kind: optional}
    - {first: placement-apis, then: nova-schedulers, kind: optional}
