"""Timing profiles: heartbeat interval, loss timeout, lease and time to stop resources.

The takeover wait is computed from the holder's lease, so all full members use the same
profile. `timing_change` says how they move to another one.
"""

import math
from dataclasses import dataclass, replace

from clusterd.model.resource import Release


@dataclass(frozen=True, slots=True, kw_only=True)
class Timing:
    """A timing profile. All times are in seconds.

    `heartbeat`: the interval of lease renewals and of Raft heartbeats.

    `loss`: the silence after which a node is suspected. Also the check-quorum window
    and the minimum election timeout; the maximum is twice that.

    `lease`: how long a renewal is valid after it was sent, on the holder's clock.

    `drift`: the maximum clock rate error (0.01 is 1 %).
    """

    name: str
    heartbeat: float
    loss: float
    lease: float
    drift: float = 0.01

    def __post_init__(self) -> None:
        """Reject an inconsistent profile."""
        if self.loss < 3 * self.heartbeat:
            raise ValueError(
                "the node loss timeout must be at least three heartbeat intervals"
            )
        if self.lease <= self.loss:
            # Otherwise a slow renewal would stop the resources of a healthy node.
            raise ValueError(
                "a node's lease (permission to run resources) must last longer than"
                " the timeout for declaring it lost"
            )

    @property
    def evicts_after(self) -> float:
        """The silence after which a member is evicted.

        Nothing can be taken over before its lease has ended, and until then it may
        return without harm. The reports on remote members are too rare to wait so long.
        """
        return self.loss if self.name == REMOTE.name else self.lease

    @property
    def longest_gap(self) -> float:
        """The longest network gap that interrupts nothing beyond its own length.

        The last renewal may be one heartbeat older than the gap, and the first one
        after it must be acknowledged within another.
        """
        return round(self.lease - 2 * self.heartbeat, 6)

    @property
    def removal_grace(self) -> float:
        """The longest time for which a removed member keeps voting.

        Its vote may be needed to commit the removal, and to elect the leader that
        completes it.
        """
        return 5.0 + 3 * self.loss

    @property
    def stall_timeout(self) -> float:
        """The time after which a member that gets no log is lost despite heartbeats.

        It has a floor, because a busy disk or a new connection takes as long in every
        profile.
        """
        return max(10.0, 3 * self.loss)

    @property
    def watchdog(self) -> int:
        """The watchdog timeout: two leases, and time enough to replace the guard."""
        return max(2, math.ceil(2 * self.lease))

    @property
    def needs_realtime(self) -> bool:
        """Whether load can make a daemon with normal priority miss the loss timeout."""
        return self.loss < DEFAULT.loss

    @property
    def is_strict(self) -> bool:
        """Whether the profile is refused without real-time priority and nftables."""
        return self.loss < FASTEST.loss


ULTRAFAST = Timing(name="ultrafast", heartbeat=0.04, loss=0.2, lease=0.25)
"""For failover as fast as VRRP; every node needs real-time priority and nftables."""
FASTEST = Timing(name="fastest", heartbeat=0.05, loss=0.35, lease=0.6)
"""For dedicated machines with real-time priority; never selected automatically."""
FAST = Timing(name="fast", heartbeat=0.1, loss=0.6, lease=1.0)
"""Needs real-time priority (the worst scheduling gap under load is about 0.1 s)."""
DEFAULT = Timing(name="default", heartbeat=0.25, loss=2.0, lease=3.0)
"""For new clusters: it survives a switch that reconverges, and a busy host."""
SLOW = Timing(name="slow", heartbeat=1.0, loss=8.0, lease=12.0)
"""For long-distance links and overloaded hypervisors."""
REMOTE = Timing(name="remote", heartbeat=4.0, loss=12.0, lease=18.0)
"""For remote members, whatever the cluster's profile: a voter serves very many."""

PROFILES = {each.name: each for each in (ULTRAFAST, FASTEST, FAST, DEFAULT, SLOW)}
DRIFT_MAX = 0.2
FROZEN_MAX = 30.0
"""Seconds after the end of a lease for which its resources may stay frozen."""
STOP_WAIT = 15.0
"""Seconds that an exiting daemon may take to hand over its vote and its resources."""
MIN_ADDRESS_LIFETIME = 1.0
"""The kernel counts the lifetime of an address in whole seconds."""


def remote_timing(cluster: Timing) -> Timing:
    """Return the timing of the remote members of a cluster."""
    return replace(REMOTE, drift=cluster.drift)


def parse_timing(text: str) -> Timing:
    """Parse a profile name such as `fast` or `fast,drift=0.05`.

    Raises ValueError with a message for the user.
    """
    name, _, drift = text.partition(",drift=")
    if name not in PROFILES:
        raise ValueError(
            f'unknown timing profile "{name}"; choose from {", ".join(PROFILES)}'
        )
    if name == text:
        return PROFILES[name]
    try:
        rate = float(drift)
    except ValueError:
        rate = -1.0
    if not 0 <= rate <= DRIFT_MAX:
        raise ValueError(
            f'clock drift must be a number from 0 to {DRIFT_MAX}, not "{drift}"'
        )
    return replace(PROFILES[name], name=text, drift=rate)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReleaseBounds:
    """Seconds from the end of a lease until a resource is guaranteed to be gone.

    `kernel_filter`: an nftables element with a timeout (measured accuracy: 4 ms).

    `kernel_lifetime`: an address lifetime alone (whole seconds, up to 1.25 s late).

    `process`: the guard kills every process of the resource.

    `watchdog_margin`: how late a watchdog may fire. The guard last feeds it just before
    the lease ends, but may stall for one timeout between reading the clock and feeding,
    so the reset comes within two timeouts.

    `stop_startup`: the time allowed for starting the process that runs the stops.

    `self_reset`: the time allowed for the guard's reset of its host.
    """

    kernel_filter: float = 0.1
    kernel_lifetime: float = 1.25
    process: float = 1.0
    watchdog_margin: float = 1.0
    stop_startup: float = 1.0
    self_reset: float = 2.0

    def of(
        self,
        release: Release,
        *,
        has_filter: bool,
        watchdog: float = 0.0,
        stop: float = 0.0,
        resets_itself: bool = False,
    ) -> float | None:
        """Return the bound of a release class; None if lease expiry never releases it.

        `watchdog`: the node's watchdog timeout in seconds; 0 if it has none. `stop`:
        for class `stop`, the seconds that the agents may take. After that the guard
        kills the resource and stops feeding the watchdog, or with `resets_itself`
        resets a host that has none.
        """
        reset = 2 * watchdog + self.watchdog_margin if watchdog else None
        match release:
            case Release.KERNEL:
                return self.kernel_filter if has_filter else self.kernel_lifetime
            case Release.PROCESS if has_filter:
                return self.process
            case Release.PROCESS:  # A container may have an address, too.
                return max(self.process, self.kernel_lifetime)
            case Release.STOP:
                if resets_itself and not watchdog:
                    reset = self.process + self.self_reset
                killed = self.process if has_filter else self.kernel_lifetime
                return self.stop_startup + stop + max(killed, reset or 0.0)
            case Release.FENCE:
                return reset


BOUNDS = ReleaseBounds()
