"""Check that every interface that reports the cluster's health matches the services.

The alert rules are computed from the metrics.
"""

import re
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from scripts.lab.storm.workload import Tree

NOTICE_SECONDS = 20.0
"""How long a service may be down unreported: a monitor's interval and its timeout."""
_SAMPLE_SECONDS = 3.0
_BY_EXIT_CODE = {0: "OK", 1: "DEGRADED", 2: "FAILED"}
_METRIC = re.compile(r'^clusterd_health\{state="(\w+)"\} 1', re.MULTILINE)
_PAGE = re.compile(r'data-health="([^"]+)"')


def of_documents(
    status: Tree, exit_code: int, health: Tree, metrics: str
) -> dict[str, str]:
    """Return the health according to each interface."""
    summary = next(each for each in health["checks"] if each["check"] == "status")
    metric = _METRIC.search(metrics)
    return {
        "status": status["health"],
        "status --check": _BY_EXIT_CODE.get(exit_code, "UNKNOWN"),
        "cluster health": "OK" if summary["verdict"] == "ok" else summary["text"],
        "the metrics": metric[1] if metric else "nothing",
    }


def of_page(page: str) -> str:
    """Return the health that a page of the dashboard shows."""
    return found[1] if (found := _PAGE.search(page)) else "nothing"


def check_whole(verdicts: Mapping[str, str], status: Tree) -> Iterator[str]:
    """Check a node of a cluster that serves, and has no fault, hold or fail count.

    A link that the faults have cut three times is rightly reported for five minutes.
    """
    texts = [each["text"] for each in status["problems"]]
    is_flapping = texts and all(each.endswith(" is flapping") for each in texts)
    for interface, health in verdicts.items():
        if not health.startswith("DEGRADED" if is_flapping else "OK"):
            yield f"false alarm: {interface} says {health}"


@dataclass(slots=True)
class OutageWatch:
    """Finds a service that stays down while an interface keeps saying OK."""

    since: dict[str, float] = field(default_factory=dict)
    """The interfaces that say OK during the outage, and when each began to."""
    sampled_at: float = 0.0

    @property
    def is_due(self) -> bool:
        """Whether to ask the interfaces again; that takes CPU time from the nodes."""
        return time.monotonic() > self.sampled_at + _SAMPLE_SECONDS

    def check(self, down: list[str], healths: Mapping[str, str]) -> list[str]:
        """Take a sample of the unserved requests, and of each interface's health."""
        now = self.sampled_at = time.monotonic()
        self.since = {
            name: self.since.get(name, now)
            for name, health in healths.items()
            if down and health == "OK"
        }
        wrong = [name for name, at in self.since.items() if now > at + NOTICE_SECONDS]
        return [f"false OK: {name}, but {each}" for name in wrong for each in down]
