"""Services that need fence devices, containers or remote members."""

from functools import partial

from scripts.lab.bmc import PASSWORD, USER, prepare_simulator
from scripts.lab.rack import call
from scripts.lab.topology import NETWORK
from tests.agents.image import IMAGE, LIMITS, make_archive
from tests.lab.prerequisites.model import Service
from tests.lab.prerequisites.observers import get
from tests.lab.prerequisites.web_services import (
    PAGE,
    behind_address,
    httpd,
    start_on_switch,
    write_file,
)

_BMCS = {f"n{number}": f"{NETWORK}.{210 + number}" for number in (1, 2, 3)}


def _start_bmcs(site):
    for number, (name, address) in enumerate(_BMCS.items(), start=1):
        call(
            *site.rack.on_switch, "ip", "address", "add", f"{address}/24", "dev", "br0"
        )
        directory = site.rack.directory / f"bmc-{name}"
        start_on_switch(site, *prepare_simulator(directory, name, address, number))
        site.threads.submit(_switch_power, site, site.hosts.hosts[name], directory)


def _switch_power(site, host, directory):
    """Execute a BMC's requests. It cannot boot a host whose power the test has cut."""
    has_power = True
    with (directory / "requests").open() as requests:
        while not site.stopping.wait(0.05):
            wanted = requests.readline().strip()
            if wanted == "0":
                has_power = host.pid is not None
                host.power_off()
            elif wanted == "1" and has_power:
                host.power_on()
            if wanted:
                (directory / "power.new").write_text(wanted)
                (directory / "power.new").replace(directory / "power")


def _device(node):
    login = {"username": USER, "password_script": "/etc/ipmi-password"}
    params = {"ip": _BMCS[node], "lanplus": "1", "cipher": "3", "pcmk_host_list": node}
    return {
        "agent": "fence:fence_ipmilan",
        "params": login | params,
        "operations": {"monitor": {"interval": "60s", "timeout": "20s"}},
    }


VAULT = behind_address(
    "vault",
    40,
    8040,
    {
        "agent": "clusterd:Process",
        "params": {"command": httpd(8040)},
        "meta": {"release": "fence"},
    },
    configuration={
        "resources": {f"vault-ipmi-{node}": _device(node) for node in _BMCS},
        "constraints": {
            "location": [
                {"resource": f"vault-ipmi-{node}", "avoids": node, "score": "mandatory"}
                for node in _BMCS
            ]
        },
    },
    prepare=_start_bmcs,
    setup=PAGE + write_file("/etc/ipmi-password", f"#!/bin/sh\necho {PASSWORD}", 700),
)

_STORAGE = """\
[storage]
driver = "vfs"
runroot = "/run/containers/storage"
graphroot = "/var/lib/containers/storage\""""
BOX = Service(
    name="box",
    configuration={
        "resources": {
            "box-ip": {"agent": "clusterd:VIP", "params": {"ip": f"{NETWORK}.41"}}
        },
        "bundles": {
            "box": {
                "image": IMAGE,
                "replicas": 1,
                "container": {
                    "network": "host",
                    "run-command": httpd(8041, "/data"),
                    "options": LIMITS.removeprefix("--network=host")
                    + " --pids-limit=0",
                },
                "storage": [
                    {"source-dir": "/srv/box", "target-dir": "/data", "options": "ro"}
                ],
            }
        },
        "constraints": {"colocation": [{"resource": "box-ip", "with": "box"}]},
    },
    client=partial(get, f"{NETWORK}.41", 8041),
    address=f"{NETWORK}.41",
    prepare=lambda site: make_archive(site.rack.shared / "container"),
    setup=write_file("/srv/box/index.html", "hello")
    + write_file("/etc/containers/containers.conf", '[engine]\nruntime = "runc"')
    + write_file("/etc/containers/storage.conf", _STORAGE)
    + f"podman import /lab/container/image.tar {IMAGE}\n",
)

_REMOTES = ("n4", "n5")
COMPUTE = behind_address(
    "compute",
    42,
    8042,
    {
        "agent": "clusterd:Process",
        "params": {
            "command": "/usr/local/bin/compute",
            "environment": "secret:compute",
        },
    },
    configuration={
        "nodes": {each: {"kind": "remote"} for each in _REMOTES},
        "constraints": {
            "location": [
                *(
                    {"resource": "compute-group", "prefers": e, "score": 0}
                    for e in _REMOTES
                ),
                *(
                    {"resource": "compute-group", "avoids": each, "score": "mandatory"}
                    for each in _BMCS
                ),
            ]
        },
    },
    nodes=_REMOTES,
    setup=PAGE
    + write_file("/usr/local/bin/compute", f"#!/bin/sh\nexec {httpd(8042)}", 755),
    secrets={"compute": "echo TOKEN=1"},
)
