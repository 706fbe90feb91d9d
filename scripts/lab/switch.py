"""Network faults on the lab's switch: gaps, loss, delay and a smaller MTU.

They are nftables rules in the switch's namespace, so no host can see or flush them.
They can be combined, and work with the hosts of both `topology.py` and `rack.py`.
"""

import itertools
import subprocess
import sys
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from scripts.lab.host import LabError, Machine, run_in_network

Heal = Callable[[], None]
Paths = Sequence[tuple[Machine, Machine]]
"""Pairs of a sender and a receiver."""

_DELAY_LINE = Path(__file__).with_name("delay_line.py")
_GSO_MAX_SEGS = 65535
"""The kernel's default."""
# Unlike `forward`, these hooks also see a client that has its address on the bridge.
_GAPS = """
table bridge gaps {
    set cut { type ifname; flags timeout; }
    chain receive { type filter hook prerouting priority 0; iifname @cut drop; }
    chain send { type filter hook postrouting priority 0; oifname @cut drop; }
}
"""
_ON_PATHS = """
table bridge {table} {{
    chain paths {{
        type filter hook forward priority 0;
        iifname . oifname {{ {paths} }} {statement}
    }}
}}
"""
_DIVERT = """
table netdev {table} {{
    chain to_{port} {{
        type filter hook egress device "{port}" priority 0;
        meta mark {mark} fwd to "{tap}"
    }}
}}
"""


def paths_among(hosts: Iterable[Machine]) -> Paths:
    """Return the paths between any two of these hosts, in both directions."""
    return list(itertools.permutations(hosts, 2))


def paths_of(host: Machine, hosts: Iterable[Machine]) -> Paths:
    """Return the paths between `host` and the other `hosts`, in both directions."""
    others = (each for each in hosts if each is not host)
    return [path for each in others for path in paths_among((host, each))]


class Switch:
    """The bridge in the network namespace of process `pid`.

    A fault on paths lasts until the function that it returns is called.
    """

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._numbers = itertools.count(1)
        self._has_gap_table = False

    def start_gap(self, hosts: Iterable[Machine], seconds: float) -> None:
        """Drop all frames from and to these hosts for `seconds`; the carrier stays up.

        Returns at once. The kernel ends the gap, so a busy machine does not prolong it.
        """
        if (milliseconds := round(seconds * 1000)) < 1:  # A timeout of 0 never expires.
            raise LabError(f"a gap must last at least 1 ms, not {seconds:g} s")
        if not self._has_gap_table:
            self._run("nft", _GAPS)
            self._has_gap_table = True
        ports = ", ".join(f'"{each.port}" timeout {milliseconds}ms' for each in hosts)
        self._run("nft", f"add element bridge gaps cut {{ {ports} }}")

    def drop_randomly(self, paths: Paths, percent: float) -> Heal:
        """Drop each frame with this probability."""
        limit = round(percent * 100)
        chance = f"numgen random mod 10000 < {limit}" if limit < 10000 else ""
        return self._add_rule(paths, f"{chance} drop")

    def drop_udp(self, paths: Paths) -> Heal:
        """Drop UDP, as a firewall does that admits only the cluster's TCP port."""
        return self._add_rule(paths, "meta l4proto udp drop")

    def limit_mtu(self, paths: Paths, mtu: int) -> Heal:
        """Drop IP packets of more than `mtu` bytes, without an ICMP error.

        A veth passes several TCP segments as one packet (GSO), whose length is not that
        of any packet on a wire. So the senders segment in software meanwhile. Healing
        ends that, also for another MTU limit with the same sender.
        """

        def limit_segments(count: int) -> None:
            for pid in {sender.pid for sender, _ in paths if sender.pid is not None}:
                words = ("ip", "link", "set", "eth0", "gso_max_segs", str(count))
                run_in_network(pid, *words)

        limit_segments(1)
        remove_rule = self._add_rule(paths, f"meta length > {mtu} drop")

        def heal() -> None:
            remove_rule()
            limit_segments(_GSO_MAX_SEGS)

        return heal

    def delay(self, paths: Paths, seconds: float, jitter: float = 0.0) -> Heal:
        """Delay each frame by `seconds`, plus or minus up to `jitter`, in order.

        This needs no netem: the frames are marked, and diverted through `delay_line.py`
        just before they would leave the switch. The receivers must have power.
        """
        mark = next(self._numbers)
        table = f"delay{mark}"
        taps = {receiver.port: f"d{mark}-{receiver.port}" for _, receiver in paths}
        line = subprocess.Popen(
            [
                *("nsenter", f"--target={self._pid}", "--net", sys.executable, "-I"),
                *(str(_DELAY_LINE), str(seconds), str(jitter)),
                *(f"{tap}={port}" for port, tap in taps.items()),
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
        )
        assert line.stdout is not None
        if not line.stdout.readline():
            line.communicate()
            raise LabError("cannot delay frames: delay_line.py did not start")
        try:
            chains = (
                _DIVERT.format(table=table, port=port, mark=mark, tap=tap)
                for port, tap in taps.items()
            )
            self._run("nft", "".join(chains))
            remove_rule = self._add_rule(paths, f"meta mark set {mark}")
        except LabError:
            line.communicate()
            raise

        def heal() -> None:
            remove_rule()
            self._run("nft", f"delete table netdev {table}")
            line.communicate()
            if line.returncode:
                raise LabError(f"delay_line.py exited with status {line.returncode}")

        return heal

    def _add_rule(self, paths: Paths, statement: str) -> Heal:
        table = f"fault{next(self._numbers)}"
        pairs = ", ".join(f'"{a.port}" . "{b.port}"' for a, b in paths)
        self._run(
            "nft", _ON_PATHS.format(table=table, paths=pairs, statement=statement)
        )
        return lambda: self._run("nft", f"delete table bridge {table}")

    def _run(self, *words: str) -> None:
        run_in_network(self._pid, *words)
