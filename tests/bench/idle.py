"""Measure the CPU time and memory of three idle voters on timing `fast`.

First without resources, then with examples/control-plane.yaml. `observe` reads CPU,
memory and traffic from /proc for the other benchmarks too.
"""

import os
import sys
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.host import Host
from scripts.lab.topology import lab

SECONDS = 20.0
SETTLE = 3.0
"""Seconds for earlier agents to exit: their CPU time counts when they are reaped."""
OWN_PARTS = ("clusterd", "guard", "runner", "planner")
TICKS = os.sysconf("SC_CLK_TCK")
PROC = Path("/proc")
PARTS = {
    "clusterd.guard": "guard",
    "clusterd.runner": "runner",
    "clusterd.planner": "planner",
    "bin/clusterd": "clusterd",
    "haproxy": "haproxy",
    "server.py": "api",
}
"""Maps a command-line substring to a process label; the first match wins."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Cost:
    """The usage of one process: CPU in percent of one core, memory in MiB."""

    node: str
    part: str
    cpu: float
    rss: float
    pss: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Idle:
    """The usage of all nodes; `traffic` is bytes per second, in both directions."""

    costs: tuple[Cost, ...]
    traffic: dict[str, float]


def main() -> None:
    """Measure and print."""
    with lab() as built:
        cluster = Cluster(built)
        cluster.prepare_services()
        cluster.start_all()
        cluster.form(timing="fast")
        _report(cluster, "no resources")
        cluster.apply(ROOT / "examples/control-plane.yaml")
        _report(cluster, "examples/control-plane.yaml")


def _report(cluster: Cluster, title: str) -> None:
    costs = observe(cluster.lab.nodes, SECONDS).costs
    coordinator = cluster.status_of(cluster.lab.nodes[0])["coordinator"]
    lines = [f"{title}: percent of one core over {SECONDS:g} s, agents included"]
    for node in cluster.lab.nodes:
        used = {
            part: sum(e.cpu for e in costs if (e.node, e.part) == (node.name, part))
            for part in OWN_PARTS
        }
        parts = ", ".join(f"{part} {cpu:.2f}" for part, cpu in used.items())
        role = "coordinator" if node.name == coordinator else "follower"
        lines.append(f"  {node.name} {role:11} {sum(used.values()):5.2f}: {parts}")
        own = [e for e in costs if e.node == node.name and e.part in OWN_PARTS]
        sizes = ", ".join(f"{each.part} {each.pss:.0f}" for each in own)
        lines.append(f"    {sum(each.pss for each in own):.0f} MiB PSS: {sizes}")
    sys.stdout.write("\n".join([*lines, ""]))
    sys.stdout.flush()


def observe(nodes: list[Host], seconds: float) -> Idle:
    """Leave the nodes idle for `seconds` and return their usage."""
    time.sleep(SETTLE)
    found = {node.name: processes(node) for node in nodes}
    before = _cpu_totals(found)
    bytes_before = {node.name: _bytes(node) for node in nodes}
    began = time.monotonic()
    time.sleep(seconds)  # The measurement interval.
    elapsed = time.monotonic() - began
    # Processes that exited were agents; their CPU time counts for the parent.
    costs = [
        Cost(
            node=name,
            part=part,
            cpu=(sum(cpu_seconds(pid)) - before[pid]) / elapsed * 100,
            rss=_mebibytes(pid, "Rss"),
            pss=_mebibytes(pid, "Pss"),
        )
        for name, pids in found.items()
        for pid, part in pids.items()
        if pid in before and (PROC / str(pid)).exists()
    ]
    traffic = {
        node.name: (_bytes(node) - bytes_before[node.name]) / elapsed for node in nodes
    }
    return Idle(costs=tuple(costs), traffic=traffic)


def _cpu_totals(found: dict[str, dict[int, str]]) -> dict[int, float]:
    """Return the CPU seconds by PID; a forked agent may have exited already."""
    totals = {}
    for pids in found.values():
        for pid in pids:
            with suppress(FileNotFoundError, ProcessLookupError):
                totals[pid] = sum(cpu_seconds(pid))
    return totals


def processes(node: Host) -> dict[int, str]:
    """Map the PIDs of a node's known processes, as seen from here, to labels."""
    own = (PROC / str(node.pid) / "ns/pid").readlink()
    found: dict[int, str] = {}
    for directory in PROC.iterdir():
        if not directory.name.isdigit():
            continue
        try:
            if (directory / "ns/pid").readlink() != own:
                continue
            line = (directory / "cmdline").read_bytes().replace(b"\0", b" ").decode()
        except OSError:
            continue  # The process has exited.
        part = next((name for text, name in PARTS.items() if text in line), None)
        if part is not None:
            found[int(directory.name)] = part
    return found


def cpu_seconds(pid: int) -> tuple[float, float]:
    """Return the CPU seconds of a process and of its exited children."""
    after_name = (PROC / str(pid) / "stat").read_text().rpartition(")")[2].split()
    user, system, *children = (int(word) / TICKS for word in after_name[11:15])
    return user + system, sum(children)


def _mebibytes(pid: int, field: str) -> float:
    for line in (PROC / str(pid) / "smaps_rollup").read_text().splitlines():
        if line.startswith(f"{field}:"):
            return int(line.split()[1]) / 1024
    return 0.0


def _bytes(node: Host) -> int:
    lines = (PROC / str(node.pid) / "net/dev").read_text().splitlines()
    line = next(each for each in lines if each.strip().startswith("eth0:"))
    words = line.partition(":")[2].split()
    return int(words[0]) + int(words[8])
