"""Measure how soon a three-node cluster detects and recovers a failed resource.

Times come from the cluster history.
"""

import sys
from collections.abc import Callable
from statistics import median

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.testbed import BALANCER, CONTROL_PLANE
from scripts.lab.topology import lab
from tests.lab import galera

FAULTS = 20
TIMEOUT = 60.0


def main() -> None:
    """Measure and print."""
    with lab() as built:
        cluster = Cluster(built)
        cluster.prepare_services()
        for node in built.nodes:
            cluster.start(node)
        cluster.form()
        _faults(cluster)
    _database()


def _faults(cluster: Cluster) -> None:
    _configure(cluster, CONTROL_PLANE.read_text())
    _print(f"faults in a cluster of three, {FAULTS} each: median (maximum)")
    for name, resource, fault in (
        ("HAProxy killed", f"{BALANCER}-haproxy", _kill("haproxy -W")),
        ("API killed", "api", _kill("/srv/api/server.py")),
    ):
        times = [_time_fault_on_holder(cluster, resource, fault) for _ in range(FAULTS)]
        _report(name, times)


def _database() -> None:
    """Kill the Galera servers in turn; each has recovered once it has rejoined."""
    if why := galera.skip_reason():
        _print(f"  Galera skipped: {why}")
        return
    with lab() as built:
        cluster = Cluster(built)
        galera.run_galera(cluster)
        kill = _kill("mariadbd")
        times = []
        for turn in range(FAULTS):
            cluster.wait(
                "a database of three",
                lambda: (
                    cluster.is_converged(cluster.status())
                    and galera.is_serving(cluster)
                ),
                galera.TIMEOUT,
            )
            victim = built.nodes[turn % len(built.nodes)]
            times.append(_time_fault(cluster, victim, kill, "db", "promoted"))
        _print(f"faults in a Galera cluster of three, {FAULTS}")
        _report("database killed", times)


def _time_fault_on_holder(
    cluster: Cluster, resource: str, fault: Callable[[Host], str]
) -> tuple[float, float]:
    """Inject the fault on the node that has the address."""
    cluster.wait("convergence", lambda: cluster.is_converged(cluster.status()), TIMEOUT)
    victim = cluster.holder(cluster.status(), BALANCER)
    assert victim is not None
    return _time_fault(cluster, victim, fault, resource, "started")


def _time_fault(
    cluster: Cluster,
    victim: Host,
    fault: Callable[[Host], str],
    resource: str,
    end: str,
) -> tuple[float, float]:
    """Inject a fault; return the seconds until the `failed` and `end` events."""
    command = fault(victim)
    # Take the time in the shell: entering the host takes longer than detection.
    began = float(victim.run(["sh", "-c", f"date +%s.%N; {command}"]).stdout)
    seen: dict[str, float] = {}

    def is_recovered() -> bool:
        for each in cluster.history(began):
            if each["resource"].partition(":")[0] == resource:
                seen.setdefault(each["kind"], each["at_wall"] - began)
        return end in seen

    cluster.wait(f"{resource} is back", is_recovered, TIMEOUT)
    return seen["failed"], seen[end]


def _kill(pattern: str) -> Callable[[Host], str]:
    """Return a function that builds a command to kill the oldest matching process."""

    def command(node: Host) -> str:
        return f"kill -9 {min(node.pids(pattern))}"

    return command


def _configure(cluster: Cluster, text: str) -> None:
    file = cluster.lab.directory / "bench.yaml"
    file.write_text(text.replace("migration-threshold: 3", "migration-threshold: 0"))
    words = ("config", "apply", str(file), "--yes", f"--wait={TIMEOUT:g}s")
    # This fails if a first start failed, which can happen on a busy machine.
    cluster.ctl(cluster.lab.nodes[0], *words, check=False, timeout=2 * TIMEOUT)
    cluster.wait("all runs", lambda: cluster.is_converged(cluster.status()), TIMEOUT)


def _report(name: str, times: list[tuple[float, float]]) -> None:
    detected, recovered = zip(*times, strict=True)
    _print(
        f"  {name:16} detected after {_median_and_max(detected)},"
        f" recovered after {_median_and_max(recovered)}"
    )


def _median_and_max(times: tuple[float, ...]) -> str:
    return f"{median(times) * 1000:4.0f} ms ({max(times) * 1000:.0f})"


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
