"""How soon a cluster of three notices what is gone, and mends it.

Times are those of the history: when the log had it.
"""

import sys
from collections.abc import Callable
from statistics import median

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.host import Host, LabError
from scripts.lab.topology import VIP, lab
from tests.lab import galera

FAULTS = 20
TIMEOUT = 60.0
DETECTION_TIMEOUT = 5.0
"""Seconds without news after which there will be none."""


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
    _configure(cluster, (ROOT / "examples/control-plane.yaml").read_text())
    _print(f"faults in a cluster of three, {FAULTS} each: median and most")
    for name, resource, fault in (
        ("HAProxy killed", "haproxy", _kill("haproxy -W")),
        ("API killed", "api", _kill("/srv/api/server.py")),
        ("address removed", "vip", _remove_address),
    ):
        times = [_time_fault_on_holder(cluster, resource, fault) for _ in range(FAULTS)]
        _report(name, times)


def _database() -> None:
    """Kill the servers of a Galera cluster in turn; mended is who has joined again."""
    if why := galera.skip_reason():
        _print(f"  no database killed: {why}")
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
    """Do it where the address is."""
    cluster.wait("all is well", lambda: cluster.is_converged(cluster.status()), TIMEOUT)
    victim = cluster.holder(cluster.status())
    assert victim is not None
    return _time_fault(cluster, victim, fault, resource, "started")


def _time_fault(
    cluster: Cluster,
    victim: Host,
    fault: Callable[[Host], str],
    resource: str,
    end: str,
) -> tuple[float, float]:
    """Do it; return when the log had the failure and `end`.

    An address that goes while the guard prolongs it is back at once, and nothing was
    noticed: then once more.
    """
    command = fault(victim)
    # The shell says when it began: to enter the host takes longer than to notice.
    began = float(victim.run(["sh", "-c", f"date +%s.%N; {command}"]).stdout)
    seen: dict[str, float] = {}

    def is_recovered() -> bool:
        for each in cluster.history(began):
            if each["resource"].partition(":")[0] == resource:
                seen.setdefault(each["kind"], each["at_wall"] - began)
        return end in seen

    def is_detected() -> bool:
        return is_recovered() or "failed" in seen

    try:
        cluster.wait(f"the failure of {resource}", is_detected, DETECTION_TIMEOUT)
    except LabError:
        return _time_fault(cluster, victim, fault, resource, end)
    cluster.wait(f"{resource} is back", is_recovered, TIMEOUT)
    return seen["failed"], seen[end]


def _kill(pattern: str) -> Callable[[Host], str]:
    """Return what finds the oldest process of this kind, and the word that ends it."""

    def command(node: Host) -> str:
        return f"kill -9 {min(node.pids(pattern))}"

    return command


def _remove_address(_: Host) -> str:
    return f"ip address del {VIP}/24 dev eth0"


def _configure(cluster: Cluster, text: str) -> None:
    file = cluster.lab.directory / "bench.yaml"
    file.write_text(text.replace("migration-threshold: 3", "migration-threshold: 0"))
    words = ("config", "apply", str(file), "--yes", f"--wait={TIMEOUT:g}s")
    # It fails if a start did at first: on a busy machine one may come too late.
    cluster.ctl(cluster.lab.nodes[0], *words, check=False, timeout=2 * TIMEOUT)
    cluster.wait("all runs", lambda: cluster.is_converged(cluster.status()), TIMEOUT)


def _report(name: str, times: list[tuple[float, float]]) -> None:
    detected, recovered = zip(*times, strict=True)
    _print(
        f"  {name:16} noticed after {_median_and_max(detected)}, mended after {_median_and_max(recovered)}"
    )


def _median_and_max(times: tuple[float, ...]) -> str:
    return f"{median(times) * 1000:4.0f} ms ({max(times) * 1000:.0f})"


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
