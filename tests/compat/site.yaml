# Uses the shipped agents and most sections of the configuration.
cluster: {name: prod}
nodes:
  n1: {attributes: {disk: fast}}
  n2:
  n3:
resources:
  vip:
    agent: clusterd:VIP
    params: {ip: 203.0.113.10, prefix: 24, nic: eth0}
    operations: {monitor: {interval: 10s}}
  data:
    agent: clusterd:Filesystem
    params: {device: /dev/sdb1, directory: /srv/data, fstype: ext4}
    meta: {release: fence}
  worker:
    agent: clusterd:Process
    params: {command: /usr/bin/worker}
  db: {agent: clusterd:Stateful}
  ticketed: {agent: clusterd:Dummy}
groups:
  office: {members: [vip, worker]}
clones:
  db-clone: {resource: db, promotable: true}
constraints:
  location:
    - {resource: office, prefers: n1}
  colocation:
    - {resource: ticketed, with: office}
  order:
    - {first: db-clone, then: office}
  ticket:
    - {ticket: site, resource: ticketed}
