"""A changed parameter rolls through real HTTP services while a client counts them."""

import sys
from pathlib import Path

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.topology import lab

pytestmark = [pytest.mark.lab, pytest.mark.variation]

CONFIGURATION = """\
resources:
  api:
    agent: clusterd:ApiService
    params:
      command: python3 /srv/api/server.py --port 8080
      url: http://127.0.0.1:8080/health
    operations:
      monitor: {interval: 2s}
clones:
  apis: {resource: api}
"""
COUNTER = """\
import socket, sys, time

def is_up(address):
    try:
        socket.create_connection((address, 8080), timeout=5).close()
    except OSError:
        return False
    return True

def sample():
    return [is_up(each) for each in sys.argv[1:]]

for _ in range(20_000):
    first = sample()
    if sample() == first:  # Otherwise it may combine two moments.
        print(sum(first), flush=True)
    time.sleep(0.01)
"""


def test_rollout_takes_one_instance_at_a_time_and_halts(tmp_path: Path) -> None:
    with lab() as built:
        cluster, (first, *_, last) = Cluster(built), built.nodes
        cluster.prepare_services()
        cluster.start_all()
        cluster.form()
        file = built.directory / "apis.yaml"
        file.write_text(CONFIGURATION)
        cluster.apply(file)
        counts = tmp_path / "counts"
        addresses = [each.address for each in built.nodes]
        assert built.client is not None
        built.client.spawn([sys.executable, "-c", COUNTER, *addresses], counts)
        cluster.wait("the first count", lambda: counts.stat().st_size > 0, 30.0)

        def update(arguments: str, *options: str) -> tuple[int, str]:
            command = f"command=python3 /srv/api/server.py {arguments}"
            words = ("resource", "update", "api", command, *options)
            done = cluster.ctl(last, *words, check=False, timeout=90.0)
            return done.returncode, done.stdout + done.stderr

        def serving(arguments: str) -> list[list[int]]:
            return [each.pids(f"server.py {arguments}$") for each in built.nodes]

        assert "2 of 3 instances keep running" in update("--port=8080", "--dry-run")[1]
        assert update("--port=8080", "--wait")[0] == 0
        updated = serving("--port=8080")
        assert all(updated)

        code, output = update("--prot=8080", "--wait")
        assert (code, "rollout of apis halted" in output) == (1, True)
        assert serving("--port=8080") == [[], *updated[1:]]
        assert cluster.status_of(first)["health"] == "DEGRADED"

        def has_long_pause() -> bool:
            return sum(e["kind"] == "failed" for e in cluster.history(0.0)) >= 4

        # A retry that fails during the rollback would fail its `--wait`.
        cluster.wait("a long pause between the retries", has_long_pause, 60.0)
        cluster.ctl(last, "config", "rollback", "2", "--wait", timeout=90.0)
        assert serving("--port=8080")[1:] == updated[1:]
        assert all(serving("--port=8080"))

        update("--port 8080", "--no-wait")
        status = cluster.status_of(last)
        assert status["coordinator"] is not None
        cluster.ctl(built.node(status["coordinator"]), "cluster", "hand-over")
        cluster.ctl(last, "wait", timeout=90.0)
        assert all(serving("--port 8080"))
        assert set(counts.read_text().split()) == {"2", "3"}
