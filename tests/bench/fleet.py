"""Measure the time to start many resources and to recover those of a lost node.

Times come from the cluster history. CPU seconds are summed over the three nodes, which
share this machine's cores.
"""

import sys
import time
from pathlib import Path

from clusterd.host.clock import wall_time
from scripts.lab.cluster import Cluster
from scripts.lab.host import Host, LabError
from scripts.lab.topology import lab
from tests.bench.idle import cpu_seconds, processes

SIZES = (50, 200)
TIMEOUT = 240.0
POLL_INTERVAL = 1.0
"""Seconds between status requests; frequent ones would slow the node down."""
HEARTBEAT_DUMMY = Path("/usr/lib/ocf/resource.d/heartbeat/Dummy")


def main() -> None:
    """Measure and print."""
    agents = [
        "clusterd:Dummy",
        *(["heartbeat:Dummy"] if HEARTBEAT_DUMMY.exists() else []),
    ]
    _print("resources on three nodes: from the configuration to the last start, and")
    _print(
        "from a node's power cut to the last start elsewhere; CPU seconds by process"
    )
    for agent in agents:
        for size in SIZES:
            with lab() as built:
                cluster = Cluster(built)
                cluster.start_all()
                cluster.form()
                _measure(cluster, agent, size)


def _measure(cluster: Cluster, agent: str, size: int) -> None:
    file = cluster.lab.directory / "fleet.yaml"
    lines = (f"  d{number}: {{agent: {agent}}}" for number in range(size))
    file.write_text("\n".join(("cluster: {name: demo}", "resources:", *lines)))
    before = _cpu_by_component(cluster.lab.nodes)
    began = wall_time()
    words = ("config", "apply", str(file), "--yes", "--no-wait")
    cluster.ctl(cluster.lab.nodes[0], *words)
    wait_until_stable(cluster)
    after = _cpu_by_component(cluster.lab.nodes)
    took = _last_start(cluster, began) - _first(cluster, began, "configured")
    _report(f"{size} {agent}", "started", took, before, after)

    victim = cluster.lab.nodes[1]
    rest = [each for each in cluster.lab.nodes if each is not victim]
    before = _cpu_by_component(rest)
    began = wall_time()
    victim.power_off()
    cluster.wait("the node is lost", lambda: _is_lost(cluster, victim), TIMEOUT)
    wait_until_stable(cluster)
    took = _last_start(cluster, began) - began
    _report("", "recovered", took, before, _cpu_by_component(rest))


def wait_until_stable(cluster: Cluster) -> None:
    """Wait until all resources run and no transition is active. Raises LabError."""

    def is_stable() -> bool:
        status = cluster.status()
        return (
            status is not None
            and status["activity"] == "stable"
            and bool(status["resources"])
            and all(each["running"] == each["expected"] for each in status["resources"])
        )

    deadline = time.monotonic() + TIMEOUT
    while not is_stable():
        if time.monotonic() > deadline:
            raise LabError(
                f"not all resources run: {'; '.join(cluster.describe_state())}"
            )
        time.sleep(POLL_INTERVAL)


def _is_lost(cluster: Cluster, victim: Host) -> bool:
    status = cluster.status()
    nodes = status["nodes"] if status else []
    return any(e["name"] == victim.name and e["state"] != "online" for e in nodes)


def _first(cluster: Cluster, since: float, kind: str) -> float:
    return min(e["at_wall"] for e in cluster.history(since) if e["kind"] == kind)


def _last_start(cluster: Cluster, since: float) -> float:
    return max(e["at_wall"] for e in cluster.history(since) if e["kind"] == "started")


def _cpu_by_component(nodes: list[Host]) -> dict[str, float]:
    """Return the CPU seconds used so far by each component and by the agents."""
    found: dict[str, float] = {}
    for node in nodes:
        for pid, part in processes(node).items():
            try:
                own, children = cpu_seconds(pid)
            except FileNotFoundError:
                continue  # An agent forked by the runner has exited.
            found[part] = found.get(part, 0.0) + own
            found["agents"] = found.get("agents", 0.0) + children
    return found


def _report(
    what: str, how: str, took: float, before: dict[str, float], after: dict[str, float]
) -> None:
    used = {part: after[part] - before.get(part, 0.0) for part in sorted(after)}
    parts = ", ".join(f"{part} {seconds:.2f}" for part, seconds in used.items())
    total = sum(used.values())
    _print(f"  {what:20} {how:9} {took:6.2f} s; CPU {total:6.2f} s: {parts}")


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
