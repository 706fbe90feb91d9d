"""Faults of the lab's namespace hosts, each with its injection and repair."""

import signal
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from scripts.lab.cluster import DAEMON, Cluster
from scripts.lab.host import Host

# Patterns. An unescaped dot would also match the path of a socket in any command line.
GUARD, RUNNER = r"clusterd\.guard", r"clusterd\.runner"
HOGS = 8
_LOSSES = """
table inet storm {{
    chain {hook} {{
        type filter hook {hook} priority -300;
        iifname != "lo" oifname != "lo" {which} drop
    }}
}}
"""
_HOG = "import os, time; t = time.monotonic() + 900\nwhile time.monotonic() < t: pass"


class Target(Protocol):
    """The cluster that faults are injected into, such as a `LabTestbed`."""

    cluster: Cluster


Act = Callable[[Target, Host], None]


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """One node fault."""

    name: str
    inject: Act
    heal: Act


def _nothing(_: Target, __: Host) -> None:
    """Do nothing; the cluster repairs this fault itself."""


def _signalled(number: signal.Signals, pattern: str) -> Act:
    def act(_: Target, node: Host) -> None:
        pids = node.pids(pattern)
        if pids:  # Another fault may have just killed it.
            node.run(["kill", f"-{number.name}", *map(str, pids)], check=False)

    return act


def _fill_disk(_: Target, node: Host) -> None:
    """Make every further write of the daemon fail."""
    for pid in node.pids(DAEMON):
        node.run(["prlimit", "--fsize=0", f"--pid={pid}"], check=False)


def _start_daemon(target: Target, node: Host) -> None:
    target.cluster.start(node)


def _restart_daemon(target: Target, node: Host) -> None:
    target.cluster.kill_and_restart([node])  # It survives if it wrote nothing.


def _lossy(hook: str, which: str) -> Act:
    def act(target: Target, node: Host) -> None:
        rules = target.cluster.lab.directory / f"{node.name}.nft"
        rules.write_text(_LOSSES.format(hook=hook, which=which))
        node.run(["nft", "-f", str(rules)])

    return act


def _end_losses(_: Target, node: Host) -> None:
    node.run(["nft", "delete", "table", "inet", "storm"], check=False)


def _hog(target: Target, node: Host) -> None:
    for _ in range(HOGS):
        node.spawn(["python3", "-c", _HOG], target.cluster.log_of(node))


FAULTS = (
    Fault(name="deaf", inject=_lossy("input", ""), heal=_end_losses),
    Fault(name="mute", inject=_lossy("output", ""), heal=_end_losses),
    Fault(
        name="packets-lost",
        inject=_lossy("input", "numgen random mod 100 < 20"),
        heal=_end_losses,
    ),
    Fault(
        name="daemon-stopped",
        inject=_signalled(signal.SIGSTOP, DAEMON),
        heal=_signalled(signal.SIGCONT, DAEMON),
    ),
    Fault(
        name="daemon-killed",
        inject=_signalled(signal.SIGKILL, DAEMON),
        heal=_start_daemon,
    ),
    Fault(name="disk-full", inject=_fill_disk, heal=_restart_daemon),
    Fault(
        name="guard-stopped",
        inject=_signalled(signal.SIGSTOP, GUARD),
        heal=_signalled(signal.SIGCONT, GUARD),
    ),
    Fault(name="guard-killed", inject=_signalled(signal.SIGKILL, GUARD), heal=_nothing),
    Fault(
        name="runner-stopped",
        inject=_signalled(signal.SIGSTOP, RUNNER),
        heal=_signalled(signal.SIGCONT, RUNNER),
    ),
    Fault(
        name="runner-killed", inject=_signalled(signal.SIGKILL, RUNNER), heal=_nothing
    ),
    Fault(
        name="cpu-starved",
        inject=_hog,
        heal=_signalled(signal.SIGKILL, "time.monotonic"),
    ),
)

BY_NAME = {each.name: each for each in FAULTS}
