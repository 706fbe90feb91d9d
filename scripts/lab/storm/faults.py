"""The faults of the storm; injecting one returns the function that heals it."""

import contextlib
import os
import signal
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto

from scripts.lab.host import LabError
from scripts.lab.rack import NETWORK, Host
from scripts.lab.storm.observer import PEER_PORT, list_processes
from scripts.lab.storm.workload import SHARE
from scripts.lab.waiting import wait_until

Heal = Callable[[], None]
Inject = Callable[[Host, Host], Heal]
"""Takes the host, and the peer for a fault of one link."""

_PEERS = f"{NETWORK}.101-{NETWORK}.199"
_FILTER = """
add table inet storm
add chain inet storm {hook} {{ type filter hook {hook} priority -300; }}
add rule inet storm {hook} iifname != "lo" oifname != "lo" {match} drop
"""
_HOGS = 6
_SHUTDOWN_TIMEOUT = 120.0


class Reach(Enum):
    """What a fault may do to the membership of its node."""

    NONE = auto()
    """The node must stay online."""
    SILENCES = auto()
    """The node may be declared lost."""
    LINK = auto()
    """The node or its peer may be declared lost."""
    ISOLATES = auto()
    """While it lasts, the node's resources must run elsewhere."""
    ALL = auto()
    """No majority is left, so any node may be declared lost. It must end by itself."""


@dataclass(frozen=True, slots=True)
class Fault:
    """A fault. If `is_instant`, the cluster must repair it; `role` fixes the target."""

    inject: Inject
    reach: Reach
    is_instant: bool = False
    role: str = ""
    is_lossy: bool = False

    @property
    def can_separate(self) -> bool:
        """Whether two nodes may not hear each other although both daemons run."""
        return self.is_lossy or self.reach not in (Reach.NONE, Reach.SILENCES)


def _run(host: Host, *command: object) -> None:
    """Run a command, unless fencing has switched the host off."""
    try:
        host.run(*command)
    except LabError:
        if host.pid is not None:
            raise


def _pids(host: Host, program: str) -> list[int]:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        if host.pid is not None:
            return [e.pid for e in list_processes(host.pid) if e.program == program]
    return []


def _send(host: Host, number: signal.Signals, pids: list[int]) -> None:
    """Signal processes by the PIDs that they have on `host`, if they still exist."""
    for pid in pids:
        with (
            contextlib.suppress(FileNotFoundError, ProcessLookupError),
            contextlib.ExitStack() as stack,
        ):
            # A descriptor of /proc/PID serves as a pidfd, across PID namespaces.
            descriptor = os.open(host.path(f"/proc/{pid}"), os.O_DIRECTORY)
            stack.callback(os.close, descriptor)
            signal.pidfd_send_signal(descriptor, number)


def _kill(program: str) -> Inject:
    def inject(host: Host, _: Host) -> Heal:
        _send(host, signal.SIGKILL, _pids(host, program))
        return lambda: None

    return inject


def _freeze(program: str) -> Inject:
    def inject(host: Host, _: Host) -> Heal:
        pids = _pids(host, program)
        _send(host, signal.SIGSTOP, pids)
        return lambda: _send(host, signal.SIGCONT, pids)

    return inject


def _cut_power(host: Host, _: Host) -> Heal:
    host.power_off()
    return host.power_on


def _black_hole(host: Host, _: Host) -> Heal:
    host.cut_off()
    return host.reconnect


def _network_gap(host: Host, peer: Host) -> Heal:
    """Cut off two of the three voters, so that no voter hears another."""
    heals = [_black_hole(each, each) for each in (host, peer)]

    def heal() -> None:
        for each in heals:
            each()

    return heal


def _pull_cable(host: Host, _: Host) -> Heal:
    host.pull_cable()
    return host.plug_cable


def drop_packets(hook: str, match: str) -> Inject:
    """Return a fault that drops the packets that an nftables expression matches."""

    def inject(host: Host, peer: Host) -> Heal:
        rule = match.format(peer=peer.address, peers=_PEERS)
        _run(host, "nft", _FILTER.format(hook=hook, match=rule))
        return lambda: _run(
            host, "nft", "add table inet storm; delete table inet storm"
        )

    return inject


def _refuse_connections(host: Host, peer: Host) -> Heal:
    """Drop connection attempts to the peer port, and close the accepted connections."""
    match = f"tcp dport {PEER_PORT} tcp flags & (syn | ack) == syn"
    heal = drop_packets("input", match)(host, peer)
    # Needs CONFIG_INET_DIAG_DESTROY; without it, they stay open.
    _run(host, "ss", "--kill", "--tcp", f"sport = :{PEER_PORT}")
    return heal


def _stop_daemon(host: Host, _: Host) -> Heal:
    _run(host, "systemctl", "stop", "--no-block", "clusterd")
    return lambda: _run(host, "systemctl", "start", "--no-block", "clusterd")


def _fail_writes(host: Host, _: Host) -> Heal:
    """Make every further write of the daemon fail, as on a full disk."""
    for pid in _pids(host, "daemon"):
        with contextlib.suppress(LabError):  # The daemon may have been replaced.
            host.run("prlimit", "--fsize=0", f"--pid={pid}")
    return lambda: _run(host, "systemctl", "restart", "--no-block", "clusterd")


def _starve(host: Host, _: Host) -> Heal:
    loops = "while :; do :; done & " * _HOGS + "wait"
    _run(host, "systemd-run", "--unit=storm-load", "--collect", "sh", "-c", loops)
    return lambda: _run(host, "systemctl", "stop", "storm-load")


def _partition(host: Host, peer: Host) -> Heal:
    """Separate a host from the other nodes, but not from the clients."""
    drop_packets("input", "ip saddr {peers}")(host, peer)
    return drop_packets("output", "ip daddr {peers}")(host, peer)


def _reboot(host: Host, _: Host) -> Heal:
    boots = len(host.resets)
    with contextlib.suppress(LabError):  # The shutdown may kill the command.
        host.run("systemctl", "reboot")

    def await_boot() -> None:
        wait_until(
            f"the reboot of {host.name}",
            lambda: len(host.resets) > boots or host.pid is None,
            timeout=_SHUTDOWN_TIMEOUT,
            error=LabError,
        )

    return await_boot


def _lose_share(host: Host, _: Host) -> Heal:
    """Leave an empty directory in its place, as a failed mount does."""
    _run(host, "mount", "-t", "tmpfs", "lost", SHARE)
    return lambda: _run(host, "sh", "-c", f"umount --lazy {SHARE} || true")


PAIR_FAULTS = {
    "partition": Fault(_partition, Reach.ISOLATES),
    "reboot": Fault(_reboot, Reach.SILENCES, is_instant=True),
    "share-lost": Fault(_lose_share, Reach.NONE),
}
"""The faults that only `--pair` uses."""
FAULTS = {
    "power-cut": Fault(_cut_power, Reach.ISOLATES),
    "cable-pulled": Fault(_pull_cable, Reach.ISOLATES),
    "black-hole": Fault(_black_hole, Reach.ISOLATES),
    "network-gap": Fault(_network_gap, Reach.ALL, role="voter"),
    "drop-incoming": Fault(drop_packets("input", "ip saddr {peers}"), Reach.ISOLATES),
    "drop-outgoing": Fault(drop_packets("output", "ip daddr {peers}"), Reach.ISOLATES),
    "drop-from-peer": Fault(drop_packets("input", "ip saddr {peer}"), Reach.LINK),
    "drop-to-peer": Fault(drop_packets("output", "ip daddr {peer}"), Reach.LINK),
    "no-new-connections": Fault(_refuse_connections, Reach.SILENCES),
    "packet-loss": Fault(
        drop_packets("input", "ip saddr {peers} numgen random mod 100 < 20"),
        Reach.SILENCES,
        is_lossy=True,
    ),
    "daemon-killed": Fault(_kill("daemon"), Reach.SILENCES, is_instant=True),
    "daemon-frozen": Fault(_freeze("daemon"), Reach.ISOLATES),
    "daemon-stopped": Fault(_stop_daemon, Reach.ISOLATES),
    "disk-full": Fault(_fail_writes, Reach.SILENCES, role="voter"),
    "planner-killed": Fault(
        _kill("planner"), Reach.NONE, is_instant=True, role="coordinator"
    ),
    "planner-frozen": Fault(_freeze("planner"), Reach.NONE, role="coordinator"),
    "runner-killed": Fault(_kill("runner"), Reach.SILENCES, is_instant=True),
    "runner-frozen": Fault(_freeze("runner"), Reach.SILENCES),
    "guard-killed": Fault(_kill("guard"), Reach.SILENCES, is_instant=True),
    "guard-frozen": Fault(_freeze("guard"), Reach.SILENCES),
    "haproxy-killed": Fault(_kill("haproxy"), Reach.NONE, is_instant=True, role="web"),
    "app-killed": Fault(_kill("app"), Reach.NONE, is_instant=True, role="office"),
    "page-killed": Fault(_kill("page"), Reach.NONE, is_instant=True),
    "cpu-starved": Fault(_starve, Reach.NONE),
    **PAIR_FAULTS,
}
