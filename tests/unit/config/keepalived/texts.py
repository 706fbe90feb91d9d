"""Sample keepalived files, and an import whose result is checked as `apply` does."""

import fnmatch
import functools
import posixpath
from dataclasses import dataclass

import yaml

from clusterd.config.cluster_nodes import ClusterNodes
from clusterd.config.diagnostic import render_all
from clusterd.config.includes.expansion import expand
from clusterd.config.keepalived.convert import import_keepalived
from clusterd.config.keepalived.hosts import HostFile, ImportEnvironment
from clusterd.config.loader import load
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from tests.fakes.backend import shipped_metadata

FULL = """\
global_defs {
    router_id edge
    script_user nobody
    notification_email {
        ops@example.org
    }
}
vrrp_script proxy {
    script "/usr/bin/killall -0 haproxy"
    interval 2
    timeout 7
    weight -20
    rise 3
    fall 4
    user daemon daemon
}
vrrp_track_process mail {
    process master
    quorum 2
    delay 3
}
track_file drain {
    file /run/drain
    weight 0
}
vrrp_sync_group pair {
    group {
        outside
        inside
    }
    track_script {
        proxy
    }
    notify /usr/local/bin/changed
}
vrrp_instance outside {
    interface eth0
    virtual_router_id 7
    priority 120
    nopreempt
    advert_int 2
    authentication {
        auth_type PASS
        auth_pass hunter22
    }
    virtual_ipaddress {
        203.0.113.10/24 label eth0:web
        203.0.113.11 dev eth2
    }
    virtual_ipaddress_excluded {
        2001:db8::10/64
    }
    virtual_routes {
        10.9.0.0/16 via 203.0.113.1
    }
    track_interface {
        eth3 weight 5
    }
    track_process {
        mail
    }
    track_file {
        drain
    }
    notify_master "/usr/local/bin/role master"
    notify_backup "/usr/local/bin/role backup"
    notify_fault "/usr/local/bin/role fault"
    notify_stop "/usr/local/bin/role stop"
}
vrrp_instance inside {
    interface eth1
    use_vmac
    virtual_router_id 8
    priority 110
    virtual_ipaddress {
        198.51.100.1/24
    }
}
virtual_server_group web {
    203.0.113.10-11 443
}
virtual_server group web {
    delay_loop 6
    lb_algo wrr
    lb_kind DR
    persistence_timeout 50
    sorry_server 10.0.0.9 443
    real_server 10.0.0.1 443 {
        weight 3
        SSL_GET {
            url {
                path /health
                status_code 200 204
                digest 0123456789abcdef0123456789abcdef
            }
            connect_timeout 3
            connect_port 8443
            nb_get_retry 4
            delay_before_retry 2
        }
    }
}
virtual_server 203.0.113.10 53 {
    protocol UDP
}
"""


def instance(*lines, name="web", address="203.0.113.10/24"):
    """Return an instance on eth0 with these further lines."""
    body = ("interface eth0", *lines, "virtual_ipaddress {", address, "}")
    return f"vrrp_instance {name} {{\n" + "".join(f"{e}\n" for e in body) + "}\n"


def script(name, *lines, command='"/bin/check"'):
    """Return a `vrrp_script` with these further lines."""
    return "\n".join((f"vrrp_script {name} {{", f"script {command}", *lines, "}\n"))


@dataclass(frozen=True)
class Imported:
    """The result of an import."""

    text: str
    notes: tuple
    configuration: Configuration

    @property
    def yaml(self):
        """The text as plain data."""
        return yaml.safe_load(self.text)

    @property
    def report(self):
        """All notes as they are printed."""
        return "\n".join(each.render("all") for each in self.notes)

    def params(self, name):
        """Return the parameters of a primitive."""
        return dict(self.configuration.primitive(name).params)


@functools.cache
def _metadata():
    agents = ("VIP", "Check", "Script", "Route", "HAProxy")
    names = (AgentName("ocf", "clusterd", each) for each in agents)
    return {str(each): shipped_metadata(each) for each in names}


def imported(
    *texts, members=("n1", "n2"), includes=None, witnesses=0, held=(), **overrides
):
    """Import on n1. A text is a `HostFile`, the only file, or that of n1, n2, ..."""
    files = [
        each
        if isinstance(each, HostFile)
        else HostFile(
            f"n{number}.conf" if len(texts) > 1 else "keepalived.conf",
            each if isinstance(each, bytes) else each.encode(),
        )
        for number, each in enumerate(texts, start=1)
    ]

    def find(pattern, includer):
        path = posixpath.join(posixpath.dirname(includer), pattern)
        return [(e, includes[e].encode()) for e in fnmatch.filter(includes or (), path)]

    environment = ImportEnvironment(
        local_name="n1",
        members={each: [f"192.0.2.{n}"] for n, each in enumerate(members, start=1)},
        size=len(members) + witnesses,
        local_addresses=frozenset(held),
        **overrides,
    )
    result = import_keepalived(files, environment, find)
    assert not result.errors, render_all(result.errors)
    loaded = load(
        expand("site.yaml", result.text.encode(), None, result.variables).text,
        file="site.yaml",
        metadata=_metadata(),
        nodes=ClusterNodes(frozenset(members) or None),
    )
    assert loaded.configuration is not None, render_all(loaded.diagnostics)
    return Imported(result.text, result.report, loaded.configuration)
