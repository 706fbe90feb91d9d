"""A daemon with decoy modules in its working directory, and with a slewed clock."""

import os
import sys
from pathlib import Path

import pytest

from tests.process.local_daemon import ROOT, LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

SLEW = """
import time

def read(clock, real=time.clock_gettime):
    is_raw = clock == time.CLOCK_MONOTONIC_RAW
    return real(clock) * 12 / 11 + 5000 if is_raw else real(clock)

time.clock_gettime = read
"""
"""Makes the boot-time clock 8.3 % slower than the raw one, and far behind it."""
AGENT = """f=$(dirname "$0")/running
case $1 in start) : >"$f";; stop) rm -f "$f";; monitor) [ -e "$f" ] || exit 7;;
meta-data) echo '<resource-agent name="Flag"><parameters/><actions/></resource-agent>';;
esac"""
CONFIGURATION = "resources: {flag: {agent: 'ocf:test:Flag', meta: {release: process}}}"


class AmongDecoys(LocalDaemon):
    """Runs the `clusterd` program of this checkout in a directory with decoys."""

    def __init__(self, directory: Path, name: str) -> None:
        super().__init__(directory, name)
        decoys, site = directory / "decoys", directory / "site"
        (decoys / "clusterd").mkdir(parents=True)
        for each in ("clusterd/__init__.py", "dataclasses.py"):
            (decoys / each).write_text("raise SystemExit('decoy imported')")
        site.mkdir()
        (site / "sitecustomize.py").write_text(SLEW)
        self.wrapper = (
            *("env", "-C", str(decoys), f"PYTHONPATH={site}{os.pathsep}{ROOT}"),
            *("sh", "-c", 'shift 3; exec "$0" "$@"'),  # Drops `python -m clusterd`.
            str(Path(sys.executable).with_name("clusterd")),
        )


def test_resource_runs_and_survives_a_reload_with_decoys_and_a_slewed_clock():
    with machines("n1", kind=AmongDecoys) as (node,):
        flag = node.agent("Flag", AGENT).with_name("running")
        node.bootstrap()
        assert node.apply(CONFIGURATION).returncode == 0
        node.must("wait")
        started = flag.stat().st_mtime_ns

        node.reload()
        node.must("wait")

        assert flag.stat().st_mtime_ns == started
        assert "decoy imported" not in node.log
