"""Timing profiles: every number that decides how fast and how surely.

A profile is chosen when the cluster is founded and is the same on every node:
the wait of the taker is computed from the lease of the holder, so two values of
`lease` in one cluster would be unsafe.
"""

from dataclasses import dataclass, replace

from clusterd.model.resource import Release


@dataclass(frozen=True, slots=True, kw_only=True)
class Timing:
    """All times in seconds.

    heartbeat: between two renewals to each voter, and of the leader's Raft
    heartbeats. loss: silence after which a node is suspected, the check-quorum
    window, and the lower bound of the election timeout (upper: twice).
    lease: how long a renewal is worth, from its sending, on the holder's clock.
    drift: how far any clock's rate may be off (0.01 is 1 %).
    """

    name: str
    heartbeat: float
    loss: float
    lease: float
    drift: float = 0.01

    def __post_init__(self) -> None:
        """Refuse a profile that could not work."""
        if self.loss < 3 * self.heartbeat:
            raise ValueError("loss must be at least three heartbeats")
        if self.lease <= self.loss:
            # Else every slow renewal would cost the resources of a healthy node.
            raise ValueError("lease must be longer than loss")

    @property
    def removal_grace(self) -> float:
        """Return how long a member that was let go still votes, at most.

        Its vote may be needed for that very decision, and for the election of a leader
        that carries it out.
        """
        return 5.0 + 3 * self.loss


FASTEST = Timing(name="fastest", heartbeat=0.05, loss=0.35, lease=0.6)
"""For machines of their own with real-time priority: only where it is asked for."""
FAST = Timing(name="fast", heartbeat=0.1, loss=0.6, lease=1.0)
"""Wants real-time priority (worst gap then about 0.1 s under load)."""
DEFAULT = Timing(name="default", heartbeat=0.25, loss=2.0, lease=3.0)
"""For hosts where real-time priority is refused."""
SLOW = Timing(name="slow", heartbeat=1.0, loss=8.0, lease=12.0)
"""For long distances and crowded hypervisors."""

PROFILES = {each.name: each for each in (FASTEST, FAST, DEFAULT, SLOW)}
DRIFT_MAX = 0.2


def parse_timing(text: str) -> Timing:
    """Return the profile of that name, as `fast` or `fast,drift=0.05`.

    Raises ValueError with a sentence.
    """
    name, _, drift = text.partition(",drift=")
    if name not in PROFILES:
        raise ValueError(f'no timing profile "{name}"; there are {", ".join(PROFILES)}')
    if name == text:
        return PROFILES[name]
    try:
        rate = float(drift)
    except ValueError:
        rate = -1.0
    if not 0 <= rate <= DRIFT_MAX:
        raise ValueError(f'a drift is a part from 0 to {DRIFT_MAX}, not "{drift}"')
    return replace(PROFILES[name], name=text, drift=rate)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReleaseBounds:
    """After the end of a lease, how long until a resource is certainly gone.

    `kernel_filter`: an nftables element with timeout (exact to 4 ms measured);
    `kernel_lifetime`: an address lifetime alone (whole seconds, up to 1.25 s
    late); `process`: the guard kills every process of the resource.
    `watchdog_margin`: what a watchdog may be late. It is fed just before the lease
    ends at the latest, by a guard that may have stood still for one timeout between
    its look at the clock and that; so it bites within two.
    `stop_startup`: what the guard allows for starting the process that runs the stops.
    """

    kernel_filter: float = 0.1
    kernel_lifetime: float = 1.25
    process: float = 1.0
    watchdog_margin: float = 1.0
    stop_startup: float = 1.0

    def of(
        self,
        release: Release,
        *,
        has_filter: bool,
        watchdog: float = 0.0,
        stop: float = 0.0,
    ) -> float | None:
        """Return the bound of a class; None: there is none, so never by lease.

        `watchdog`: its timeout on that node, in seconds; 0: it has none.
        `stop`: for class `stop`, the seconds that the agents may take. After those the
        guard kills the resource and starves the watchdog.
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
                killed = self.process if has_filter else self.kernel_lifetime
                return self.stop_startup + stop + max(killed, reset or 0.0)
            case Release.FENCE:
                return reset


BOUNDS = ReleaseBounds()
