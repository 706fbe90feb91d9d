"""The example cluster with two clones for remote members, and its probes."""

import contextlib
import json
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from statistics import median

import yaml

from clusterd.host.realtime import PRIORITY
from clusterd.state.documents import NodeDocument, StatusDocument
from scripts.lab.cluster import BIN
from scripts.lab.host import LabError
from scripts.lab.progress import Screen
from scripts.lab.testbed import (
    CONTROL_PLANE,
    LabTestbed,
    bootstrapped_cluster,
    observed,
    wall_now,
)
from scripts.lab.waiting import wait_until
from tests.bench.idle import OWN_PARTS, observe
from tests.bench.remotes import timed_daemon

CLONED = ("compute", "network")
MONITOR_INTERVAL = "30s"
IDLE_SECONDS = 20.0
STATUS_CALLS = 5
TIMEOUT = 900.0
POLL_INTERVAL = 3.0
"""Seconds; frequent requests would keep a voter, and so one of the cores, busy."""


@dataclass(frozen=True, slots=True)
class FleetLab:
    """Operations and measurements on the testbed."""

    testbed: LabTestbed

    def add_clones(self) -> None:
        """Configure two clones that run on every remote member and on no voter."""
        document = yaml.safe_load(CONTROL_PLANE.read_text())
        locations = []
        for name in CLONED:
            clone = f"{name}-clone"
            document["resources"][name] = {
                "agent": "clusterd:Dummy",
                "operations": {"monitor": {"interval": MONITOR_INTERVAL}},
            }
            document["clones"][clone] = {"resource": name}
            for test, score in (("eq", 0), ("ne", "-INFINITY")):
                when = {"attribute": "role", "test": test, "value": "compute"}
                locations.append(
                    {
                        "name": f"{name}-{test}",
                        "resource": clone,
                        "when": when,
                        "score": score,
                    }
                )
        document["constraints"] = {"location": locations}
        lab = self.testbed.lab
        file = lab.directory / "with-clones.yaml"
        file.write_text(yaml.safe_dump(document, sort_keys=False))
        words = ("config", "apply", str(file), "--yes", "--no-wait")
        self.testbed.cluster.ctl(lab.nodes[0], *words)

    def token(self, uses: int) -> str:
        """Return a token for remote members that run the clones."""
        words = ("--remote", "--uses", str(uses), "--label", "role=compute")
        voter = self.testbed.lab.nodes[0]
        done = self.testbed.cluster.ctl(voter, "cluster", "token", *words, "-o", "json")
        return str(json.loads(done.stdout)["token"])

    def remotes(self) -> dict[str, NodeDocument]:
        """Return the remote members by name."""
        status = self.testbed.cluster.status()
        if status is None:
            raise LabError("no node responds")
        return {each["name"]: each for each in status["nodes"] if each["remote"]}

    def wait(self, what: str, is_reached: Callable[[StatusDocument], bool]) -> None:
        """Poll the status. Raises LabError."""
        cluster = self.testbed.cluster

        def describe() -> str:
            return cluster.ctl(cluster.lab.alive()[0], "status", check=False).stdout

        wait_until(
            what,
            lambda: (status := cluster.status()) is not None and is_reached(status),
            timeout=TIMEOUT,
            interval=POLL_INTERVAL,
            describe=describe,
            logs=[cluster.log_of(cluster.lab.nodes[0])],
            error=LabError,
        )

    def wait_for_instances(self, count: int) -> None:
        """Wait until `count` instances of each clone run and nothing is in progress."""

        def is_reached(status: StatusDocument) -> bool:
            running = {each["name"]: each["running"] for each in status["resources"]}
            return status["activity"] == "stable" and all(
                running[f"{name}-clone"] == count for name in CLONED
            )

        self.wait(f"{count} instances of each clone", is_reached)

    def voter_losses(self, since_wall: float) -> int:
        """Return how many voters have been lost or readmitted since then."""
        status = self.testbed.cluster.status()
        nodes = status["nodes"] if status else []
        return sum(each["voter"] and each["since_wall"] > since_wall for each in nodes)

    def worst_stall(self, since_wall: float) -> str:
        """Describe the longest iteration of any voter's event loop since then."""
        cluster = self.testbed.cluster
        found = [
            [float(word) for word in line.split()[1:4]]
            for node in cluster.lab.nodes
            for line in cluster.log_of(node).read_text().splitlines()
            if line.startswith(timed_daemon.MARKER)
        ]
        recent = [each for each in found if each[0] >= since_wall]
        if not recent:
            return f"worst loop stall under {timed_daemon.LOGGED_FROM * 1000:.0f} ms"
        took, used = (max(each[column] for each in recent) for column in (1, 2))
        return f"worst loop stall {took * 1000:.0f} ms ({used * 1000:.0f} ms of CPU)"

    def report_idle_voters(self) -> None:
        """Print the CPU and memory of each voter's own processes."""
        began, coordinator = wall_now(), self.testbed.coordinator()
        usage = observe(self.testbed.lab.nodes, IDLE_SECONDS)
        for node in self.testbed.lab.nodes:
            own = [
                e for e in usage.costs if e.node == node.name and e.part in OWN_PARTS
            ]
            say(
                f"  idle {node.name}: {sum(each.cpu for each in own):5.1f} % CPU,"
                f" {sum(each.rss for each in own):4.0f} MiB RSS,"
                f" {sum(each.pss for each in own):4.0f} MiB PSS"
                + (" (coordinator)" if node is coordinator else "")
            )
        say(f"  idle: {self.worst_stall(began)}")

    def report_status_time(self) -> None:
        """Print the run time of `clusterctl status` on the coordinator."""
        node, since, times = self.testbed.coordinator(), wall_now(), []
        for _ in range(STATUS_CALLS):
            began = time.perf_counter()
            output = self.testbed.cluster.ctl(node, "status").stdout
            times.append(time.perf_counter() - began)
        say(
            f"  status: median {median(times):.2f} s, slowest {max(times):.2f} s,"
            f" {len(output.splitlines())} lines; {self.worst_stall(since)}"
        )


def timed_prefix(python: str) -> tuple[str, ...]:
    """Return the command prefix of a voter with the build that `python` imports."""
    # On a machine of its own, a daemon would not start behind running ones.
    return "chrt", "--rr", str(PRIORITY + 1), python, "-P", timed_daemon.__file__


@contextlib.contextmanager
def fleet_lab(voters: int, timing: str) -> Iterator[FleetLab]:
    """Yield the lab with timed event loops on its voters."""
    screen = Screen((), on_stderr=True)
    prefix = timed_prefix(str(BIN / "python"))
    with bootstrapped_cluster(
        screen, keep=False, timing=timing, prefix=prefix, nodes=voters
    ) as cluster:
        cluster.apply(CONTROL_PLANE)
        cluster.poll_interval = POLL_INTERVAL
        with observed(cluster, screen) as testbed:
            yield FleetLab(testbed)


def say(line: str) -> None:
    """Print a line of the report."""
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
