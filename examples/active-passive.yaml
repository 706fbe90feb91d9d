# Active/passive: a virtual IP and a process that move together, with a preferred node
# and one node that is only a last resort.

cluster:
  name: backoffice

nodes:
  node1:
  node2:
  node3:
    attributes: {disk: slow}

defaults:
  # Do not fail back automatically.
  stickiness: strongly

resources:
  vip:
    agent: clusterd:VIP
    params: {ip: "2001:db8::10", prefix: 64, nic: eth0}

  # One mail when a fault begins, and one when it is over; none for planned work.
  # After an upgrade from 0.5.0, `incidents` needs `cluster upgrade finalize`.
  mail:
    agent: clusterd:Alert
    params: {events: incidents, mail_to: ops@example.org}

  scheduler:
    agent: clusterd:ApiService
    params:
      command: /usr/bin/scheduler --config /etc/scheduler.conf
      url: http://127.0.0.1:9000/health
    operations:
      start: {timeout: 2m}
      monitor:
        - {interval: 10s, timeout: 5s}

groups:
  # Started in this order, stopped in reverse, always on one node.
  office:
    members: [vip, scheduler]

constraints:
  location:
    - {resource: office, prefers: node1}
    - {resource: office, avoids: node3}
