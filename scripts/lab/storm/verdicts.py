"""Check that `status`, its check, `cluster health` and the metrics match the services.

The alert rules and the dashboard are computed from the metrics and from `status`.
"""

import re
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from scripts.lab.storm.workload import Tree

NOTICE_SECONDS = 20.0
"""How long a service may be down unreported: a monitor's interval and its timeout."""
_BY_EXIT_CODE = {0: "OK", 1: "DEGRADED", 2: "FAILED"}
_METRIC = re.compile(r'^clusterd_health\{state="(\w+)"\} 1', re.MULTILINE)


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


def check_whole(node: str, verdicts: Mapping[str, str]) -> Iterator[str]:
    """Check a cluster that serves, and has no fault, hold or fail count."""
    for interface, health in verdicts.items():
        if health != "OK":
            yield f"false alarm: {interface} on {node} says {health}"


@dataclass(slots=True)
class OutageWatch:
    """Finds a service that stays down while a node keeps saying OK."""

    since: float | None = None

    def check(self, down: list[str], healths: Mapping[str, str]) -> list[str]:
        """Take a sample of the unserved requests, and of the health on each node."""
        nodes = [node for node, health in healths.items() if health == "OK"]
        if not down or not nodes:
            self.since = None
            return []
        now = time.monotonic()
        self.since = self.since or now
        if now < self.since + NOTICE_SECONDS:
            return []
        return [f"false OK: status on {', '.join(nodes)}, but {e}" for e in down]
