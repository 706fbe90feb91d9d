"""Derive a load balancer's recent traffic from successive readings of its counters."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from clusterd.state.load_balancers.documents import LoadBalancerDocument

SAMPLES_MAX = 61
CHART_WIDTH, CHART_HEIGHT = 120, 32


class Sample(NamedTuple):
    """The sums over all listeners at one time, on the proxy of `node`."""

    at: float
    node: str | None
    sessions: int
    requests: int
    """HTTP requests, or connections of a TCP listener."""
    bytes_out: int


@dataclass(frozen=True, slots=True)
class Series:
    """The latest value, None until it is known, and the points of an SVG polyline."""

    latest: float | None
    points: str


@dataclass(frozen=True, slots=True)
class Traffic:
    """The latest document of a load balancer, and the samples up to it."""

    document: LoadBalancerDocument
    samples: tuple[Sample, ...]

    @classmethod
    def after(
        cls, before: "Traffic | None", document: LoadBalancerDocument, now: float
    ) -> "Traffic":
        """Add a reading. Without statistics, the samples start again."""
        counters = [e["traffic"] for e in document["listeners"] if e["traffic"]]
        if not counters:
            return cls(document, ())
        sample = Sample(
            now,
            document["seen_by"],
            sum(each["sessions"] for each in counters),
            sum(each["requests"] or each["total_sessions"] for each in counters),
            sum(each["bytes_out"] for each in counters),
        )
        earlier = before.samples if before else ()
        return cls(document, (*earlier, sample)[-SAMPLES_MAX:])

    def sessions(self) -> Series:
        """Return the open connections."""
        return _series([each.sessions for each in self.samples])

    def rate(self, counter: str) -> Series:
        """Return a counter's increase per second, skipping reloads and failovers."""
        return _series(
            [
                increase / (b.at - a.at)
                for a, b in pairwise(self.samples)
                if (increase := getattr(b, counter) - getattr(a, counter)) >= 0
                and a.node == b.node
                and b.at > a.at
            ]
        )


def _series(values: Sequence[float]) -> Series:
    if len(values) < 2:
        return Series(values[-1] if values else None, "")
    top, step = max(values) * 1.15 or 1, CHART_WIDTH / (len(values) - 1)
    points = (
        f"{number * step:.1f},{(CHART_HEIGHT - 1) * (1 - each / top):.1f}"
        for number, each in enumerate(values)
    )
    return Series(values[-1], " ".join(points))
