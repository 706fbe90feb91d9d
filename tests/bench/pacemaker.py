"""Run Pacemaker and Corosync on lab hosts, for comparison.

Needs the Debian packages `pacemaker`, `crmsh` and `pcs`. Nothing runs or is written
outside the hosts.
"""

import shutil
import subprocess
import time

from scripts.lab.host import Host, LabError
from scripts.lab.topology import Lab

PROGRAMS = ("corosync", "pacemakerd", "crm", "pcs")
TIMEOUT = 120.0
"""Seconds until all nodes are online, or all resources run."""
_PREPARE = r"""
set -e
for place in /etc/corosync /dev/shm /var/log; do mount -t tmpfs tmpfs "$place"; done
for name in corosync pacemaker pcsd; do rm -f "/var/lib/$name"; done
mkdir -p /var/lib/corosync /var/lib/pcsd /var/log/crmsh /run/crm /run/resource-agents
mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/pengine /var/lib/pacemaker/cores
mkdir -p /var/log/corosync /var/log/pacemaker
chown -R hacluster:haclient /var/lib/pacemaker /var/log/pacemaker /run/crm
cat > /etc/corosync/corosync.conf
"""
_COROSYNC = """\
totem {{
  version: 2
  cluster_name: demo
  transport: knet
  crypto_cipher: none
  crypto_hash: none
}}
nodelist {{
{nodes}}}
quorum {{
  provider: corosync_votequorum
}}
"""
_NODE = "  node {{\n    ring0_addr: {0}\n    name: {1}\n    nodeid: {2}\n  }}\n"


def is_installed() -> bool:
    """Return whether all programs for a comparison are installed."""
    return all(map(shutil.which, PROGRAMS))


def start_pacemaker(lab: Lab, resources: int) -> None:
    """Form a cluster of all nodes with `resources` dummies. Raises LabError."""
    nodes = "".join(
        _NODE.format(each.address, each.name, each.number) for each in lab.nodes
    )
    for node in lab.nodes:
        subprocess.run(
            [*node.nsenter_command(), "sh", "-c", _PREPARE],
            input=_COROSYNC.format(nodes=nodes),
            text=True,
            check=True,
        )
        node.spawn(["corosync", "-f"], lab.directory / f"{node.name}.corosync")
    for node in lab.nodes:
        _await(node, "corosync-cmapctl", "runtime.members")
        node.spawn(["pacemakerd", "-f"], lab.directory / f"{node.name}.pacemaker")
    first, names = lab.nodes[0], " ".join(each.name for each in lab.nodes)
    _await(first, "crm_mon -1", f"Online: [ {names} ]")
    lines = ["property stonith-enabled=false"]
    lines += [f"primitive r{n} ocf:heartbeat:Dummy" for n in range(resources)]
    file = lab.directory / "dummies.crm"
    file.write_text("\n".join([*lines, ""]))
    first.run(["crm", "configure", "load", "update", str(file)])
    _await(first, "crm_mon -1", "Started", resources)


def _await(node: Host, command: str, text: str, times: int = 1) -> None:
    """Poll a command until it prints `text` `times` times. Raises LabError."""
    deadline = time.monotonic() + TIMEOUT
    while node.run(command.split(), check=False).stdout.count(text) < times:
        if time.monotonic() > deadline:
            raise LabError(f"{node.name}: {command} did not print {text!r}")
        time.sleep(0.5)  # Poll: there is no event to wait for.
