"""Upgrade the package of the latest release and go back, on each timing profile.

Three hosts run examples/control-plane.yaml, and a client requests it every 10 ms.
"""

import argparse
import sys
import tempfile
from pathlib import Path

from clusterd.safety.timing import PROFILES
from scripts.lab.cluster import ROOT
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP
from scripts.lab.waiting import wait_until
from tests.bench.packaged import packaged_cluster
from tests.compat.release import LATEST, released_package
from tests.lab.debian import clusterd_package
from tests.lab.howto.debian_cluster import Entry, SwitchTraffic, upgrade
from tests.lab.howto.page import TIMEOUT, shell

REQUEST_TIMEOUT = 1.0


def main(arguments):
    """Print a line for each upgrade and downgrade."""
    parser = argparse.ArgumentParser("scripts/bench upgrade", description=__doc__)
    parser.add_argument("-n", type=int, default=2, help="round trips on each profile")
    parser.add_argument("--timing", nargs="+", choices=PROFILES, default=[*PROFILES])
    options = parser.parse_args(arguments)
    old = released_package(LATEST)
    with tempfile.TemporaryDirectory(prefix="clusterd-upgrade-") as scratch:
        steps = [("upgrade", clusterd_package(Path(scratch))), ("downgrade", old)]
        with packaged_cluster(old) as rack:
            first, example = rack.hosts[0], ROOT / "examples/control-plane.yaml"
            shell(first, f"clusterctl config apply {example} --yes --wait")
            for profile in options.timing:
                shell(first, f"clusterctl cluster timing {profile} --yes --wait")
                for name, package in steps * options.n:
                    sys.stdout.write(f"{profile}, {name}: {_measure(rack, package)}\n")
                    sys.stdout.flush()


def _measure(rack, package):
    first, halted = rack.hosts[0], ""
    client = Entry("client", lambda: rack.on_switch)
    traffic = SwitchTraffic(client, VIP, 80, REQUEST_TIMEOUT)
    try:
        wait_until("service", lambda: traffic.is_served(0.0), timeout=TIMEOUT)
        began, before = boot_now(), _losses(first)
        try:
            upgrade(rack, package)
        except AssertionError as error:
            sys.stderr.write(f"{error}\n")
            halted = "; it halted"
            shell(first, "until clusterctl cluster upgrade apply; do sleep 3; done")
        requests = traffic.since(began)
    finally:
        traffic.stop()
    failed, lost = sum(not each.is_ok for each in requests), _losses(first) - before
    return f"{failed} of {len(requests)} requests failed, {lost} nodes lost{halted}"


def _losses(host):
    return shell(host, "clusterctl history --limit 500 -o json").count('"node-lost"')
