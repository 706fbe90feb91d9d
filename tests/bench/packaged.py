"""Measure the Debian package under systemd, beside that of the latest release.

Three hosts with default settings: idle CPU and memory, and the time from power-on of
all hosts until examples/control-plane.yaml serves a client. With --portable, the
portable package is measured beside the Debian package.
"""

import argparse
import contextlib
import json
import shutil
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

from scripts.lab.cluster import ROOT
from scripts.lab.forming import form_on_rack
from scripts.lab.rack import NETWORK
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP
from scripts.lab.traffic import interruptions
from scripts.lab.waiting import wait_until
from tests.bench.idle import OWN_PARTS, SECONDS, observe, processes
from tests.compat.release import LATEST, released_package
from tests.lab.debian import clusterd_package, portable_packages
from tests.lab.howto.debian_cluster import (
    Entry,
    SwitchTraffic,
    debian_hosts,
    use_package,
)


def main(arguments):
    """Measure both packages in turn, and print a Markdown table."""
    parser = argparse.ArgumentParser("scripts/bench packaged", description=__doc__)
    parser.add_argument("-n", type=int, default=2, help="clusters for each package")
    parser.add_argument("--starts", type=int, default=3, help="power-ons of each")
    parser.add_argument(
        "--many", action="store_true", help="only idle, with 50 resources"
    )
    parser.add_argument(
        "--failover", action="store_true", help="only that of an address and a unit"
    )
    parser.add_argument("--cuts", type=int, default=3, help="power cuts of the holder")
    parser.add_argument("--portable", action="store_true", help="measure that package")
    options = parser.parse_args(arguments)
    rows = defaultdict(lambda: defaultdict(list))
    with tempfile.TemporaryDirectory(prefix="clusterd-packaged-") as scratch:
        native = clusterd_package(Path(scratch, "native"))
        if options.portable:
            portable = portable_packages(Path(scratch, "portable")).deb
            packages = {"Portable": portable, "Debian's Python": native}
        else:
            packages = {
                "This checkout": native,
                LATEST.version: released_package(LATEST),
            }
        for _ in range(options.n):
            for name, package in packages.items():
                with packaged_cluster(package) as rack:
                    for row, value in _measure(rack, options):
                        rows[row][name].append(value)
    lines = [("", *packages, "Ratio"), ("---",) * 4]
    for row, columns in rows.items():
        new, old = columns.values()
        lines.append((row, _cell(new), _cell(old), f"{median(new) / median(old):.2f}"))
    sys.stdout.write("".join(f"| {' | '.join(each)} |\n" for each in lines))


def _cell(values):
    return f"{median(values):.2f} [{min(values):.2f}..{max(values):.2f}]"


@contextlib.contextmanager
def packaged_cluster(package):
    """Yield the rack of an empty cluster with default settings."""

    def prepare(rack):
        use_package(rack, package)
        shutil.copytree(ROOT / "examples/api", rack.shared / "image/srv/api")

    with (
        tempfile.TemporaryDirectory(prefix="clusterd-packaged-") as directory,
        debian_hosts(Path(directory), prepare=prepare) as hosts,
    ):
        form_on_rack(hosts.rack.hosts, "--cluster=control-plane", "--timing=default")
        yield hosts.rack


def _measure(rack, options):
    if options.many:
        return _many(rack)
    return (
        _failovers(rack, options.cuts) if options.failover else _example(rack, options)
    )


def _failovers(rack, cuts):
    """Measure an address whose server runs everywhere, then a group with that unit."""
    unit = f"[Service]\nExecStart={sys.executable} /srv/api/server.py --port 80\n"
    for host in rack.hosts:
        host.path("/etc/systemd/system/web.service").write_text(unit)
        host.run("systemctl", "daemon-reload")
    resources = {
        "vip": {"agent": "clusterd:VIP", "params": {"ip": VIP}},
        "web": {"agent": "systemd:web"},
    }
    layouts = {
        "an address": {"clones": {"webs": {"resource": "web"}}},
        "an address and a unit": {"groups": {"site": {"members": ["vip", "web"]}}},
    }
    for name, layout in layouts.items():
        for document in ({"resources": {}}, {"resources": resources, **layout}):
            (rack.shared / "site.yaml").write_text(json.dumps(document))
            apply = ("config", "apply", "/lab/site.yaml", "--yes", "--wait")
            rack.hosts[0].run("clusterctl", *apply)
        for _ in range(cuts):
            yield f"Outage of {name} after a power cut (s)", _power_cut(rack)


def _example(rack, options):
    first = rack.hosts[0]
    yield from _idle(rack, "no resources")
    example = ROOT / "examples/control-plane.yaml"
    first.run("clusterctl", "config", "apply", example, "--yes")
    yield from _idle(rack, "the example")
    for _ in range(options.starts):
        yield "From power-on to service (s)", _power_on(rack)
        first.run("clusterctl", "wait")
    for _ in range(options.cuts):
        yield "Outage after a power cut of the address's node (s)", _power_cut(rack)


def _many(rack):
    """Measure 20 addresses, 27 processes, a load balancer and an alert."""
    first = rack.hosts[0]
    resources = {"pager": {"agent": "clusterd:Alert", "params": {"command": "true"}}}
    for number in range(20):
        params = {"ip": f"{NETWORK}.{20 + number}"}
        resources[f"ip{number}"] = {"agent": "clusterd:VIP", "params": params}
    for number in range(27):
        params = {"command": f"sleep {100_000 + number}"}
        resources[f"job{number}"] = {"agent": "clusterd:Process", "params": params}
    listener = {"port": 80, "members": [f"{first.address}:7447"]}
    balancers = {"web": {"address": VIP, "listeners": {"http": listener}}}
    document = {"resources": resources, "load-balancers": balancers}
    (rack.shared / "many.yaml").write_text(json.dumps(document))
    first.run("clusterctl", "config", "apply", "/lab/many.yaml", "--yes", "--wait")
    time.sleep(SECONDS)

    def index():
        return json.loads(first.run("clusterctl", "status", "-o", "json"))["index"]

    before = index()
    yield from _idle(rack, "50 resources", 3 * SECONDS)
    sys.stdout.write(f"log entries while idle: {index() - before}\n")


def _idle(rack, load, seconds=SECONDS):
    costs = observe(rack.hosts, seconds).costs
    for host in rack.hosts:
        own = [e for e in costs if e.node == host.name and e.part in OWN_PARTS]
        pids = [pid for pid, part in processes(host).items() if part in OWN_PARTS]
        anonymous, files = _memory(pids)
        yield f"CPU, {load} (% of a core)", sum(each.cpu for each in own)
        yield f"PSS, {load} (MiB)", sum(each.pss for each in own)
        yield f"Anonymous PSS, {load} (MiB)", anonymous
        yield f"With all mapped files, {load} (MiB)", anonymous + files


def _memory(pids):
    """Return the MiB of anonymous PSS, and of file pages counted once but in full."""
    anonymous, files = 0, defaultdict(int)
    for pid in pids:
        with contextlib.suppress(OSError, IndexError):  # An agent has exited.
            rollup = Path(f"/proc/{pid}/smaps_rollup").read_text()
            anonymous += int(rollup.partition("Pss_Anon:")[2].split()[0])
            for line in Path(f"/proc/{pid}/smaps").read_text().splitlines():
                name, *words = line.split()
                if not name.endswith(":"):
                    mapping = tuple(words)
                elif name == "Rss:":
                    resident = int(words[0])
                elif name == "Anonymous:":
                    files[mapping] = max(files[mapping], resident - int(words[0]))
    return anonymous / 1024, sum(files.values()) / 1024


def _power_on(rack):
    """Cut all power; return the seconds from power-on to the first response."""
    for host in rack.hosts:
        host.power_off()
    traffic = SwitchTraffic(Entry("client", lambda: rack.on_switch), VIP, 80)
    try:
        wait_until("the client", lambda: traffic.since(0.0), timeout=30.0)
        began = boot_now()
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda host: host.power_on(), rack.hosts))
        wait_until("service", lambda: traffic.is_served(began), timeout=120.0)
        return min(each.end for each in traffic.since(began) if each.is_ok) - began
    finally:
        traffic.stop()


def _power_cut(rack):
    """Cut the holder's power; return the longest interruption, and boot the holder."""
    (holder,) = (e for e in rack.hosts if f" {VIP}/" in e.run("ip", "-o", "address"))
    traffic = SwitchTraffic(Entry("client", lambda: rack.on_switch), VIP, 80)
    try:
        wait_until("service", lambda: traffic.is_served(0.0), timeout=120.0)
        holder.power_off()
        cut = boot_now()
        wait_until("the failover", lambda: traffic.is_served(cut), timeout=120.0)
        seconds = max(end - start for start, end in interruptions(traffic.since(0.0)))
    finally:
        traffic.stop()
    holder.power_on()
    holder.await_boot()
    # Until it has caught up, the rebooted node answers from its old state.
    other = next(each for each in rack.hosts if each is not holder)
    other.run("clusterctl", "wait", holder.name, "--for", "online")
    other.run("clusterctl", "wait")
    return seconds
