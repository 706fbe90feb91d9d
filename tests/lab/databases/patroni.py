"""Run PostgreSQL under Debian's Patroni and etcd, in strict synchronous mode."""

import json
from dataclasses import replace

from scripts.lab.topology import NETWORK, VIP
from tests.lab.howto.page import shell

_CONTROL = "patronictl -c /etc/patroni/config.yml"
_INSTALL = """
printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin /usr/sbin/policy-rc.d
apt-get install -y {packages}
systemctl disable --now clusterd clusterd-drain postgresql
pg_ctlcluster 15 main stop || true
echo manual >/etc/postgresql/15/main/start.conf
rm -rf /var/lib/postgresql/15/main
own=$(getent hosts $(hostname) | cut -d ' ' -f 1)
cat >/etc/default/etcd <<END
ETCD_NAME=$(hostname)
ETCD_LISTEN_PEER_URLS=http://$own:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$own:2380
ETCD_LISTEN_CLIENT_URLS=http://$own:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$own:2379
ETCD_INITIAL_CLUSTER={peers}
END
install /dev/stdin /usr/local/bin/follow-primary <<'END'
#!/bin/sh
if [ "$1" != on_stop ] && [ "$2" = master ]; then
    ip address replace {vip}/24 dev eth0 && arping -U -c 2 -I eth0 {vip}
else
    ip address del {vip}/24 dev eth0
fi
END
mkdir -p /etc/systemd/system/patroni.service.d
printf '[Service]\\nAmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\\n' \\
    >/etc/systemd/system/patroni.service.d/address.conf
cat >/etc/patroni/config.yml <<END
scope: db
name: $(hostname)
etcd3: {{hosts: "{clients}"}}
restapi: {{listen: "$own:8008", connect_address: "$own:8008"}}
bootstrap:
  dcs:
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql: {{use_pg_rewind: true, parameters: {{shared_buffers: 16MB}}}}
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $own:5432
  use_unix_socket: true
  data_dir: /var/lib/postgresql/15/main
  bin_dir: /usr/lib/postgresql/15/bin
  parameters: {{unix_socket_directories: /var/run/postgresql}}
  authentication:
    superuser: {{username: postgres}}
    replication: {{username: replicator}}
  pg_hba:
    - local all,replication all trust
    - host all,replication all {network}.0/24 trust
    - host all,replication all 127.0.0.1/32 trust
  callbacks:
    on_start: /usr/local/bin/follow-primary
    on_stop: /usr/local/bin/follow-primary
    on_role_change: /usr/local/bin/follow-primary
END
systemctl daemon-reload
systemctl enable etcd patroni
systemctl start etcd
systemctl start patroni
"""


class Patroni:
    """With its default timing. Its callbacks move the address, without any delay."""

    packages = ("patroni", "python3-etcd", "etcd-server", "iputils-arping")

    def adapt(self, kind):
        assert kind.protocol == "postgresql", "Patroni manages only PostgreSQL"
        return replace(kind, setup=[], packages=(), lock="")

    def start(self, hosts, _configuration):
        nodes = hosts.rack.hosts
        script = _INSTALL.format(
            packages=" ".join(self.packages),
            peers=",".join(f"{e.name}=http://{e.address}:2380" for e in nodes),
            clients=",".join(f"{each.address}:2379" for each in nodes),
            vip=VIP,
            network=NETWORK,
        )
        hosts.on_all(script)

    def move(self, host, _resource):
        target = next(e for e in self._members(host) if e["Role"] == "Sync Standby")
        nodes = f"--master {host.name} --candidate {target['Member']}"
        shell(host, f"{_CONTROL} switchover --force {nodes}")

    def standby(self, host):
        shell(host, "systemctl stop patroni")

    def online(self, host):
        shell(host, "systemctl start patroni")

    def rebuild(self, host, _script):
        shell(host, f"{_CONTROL} reinit --force db {host.name}")

    def is_ready(self, host):
        return any(each["Role"] == "Sync Standby" for each in self._members(host))

    def describe(self, host):
        return shell(host, f"{_CONTROL} list || true; journalctl -n 40 -u patroni")

    def _members(self, host):
        return json.loads(shell(host, f"{_CONTROL} list -f json || echo []"))
