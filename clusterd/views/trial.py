"""Leave out of `cluster health` what only matters on a real cluster's hosts."""

from clusterd.state.documents import HealthCheckDocument

_HOST_CHECKS = ("clocks", "tasks", "timing")


def without_host_checks(checks: list[HealthCheckDocument]) -> list[HealthCheckDocument]:
    """Return the checks for `clusterd try`, whose nodes share an unprepared host."""
    skipped = dict.fromkeys(e["check"] for e in checks if e["check"] in _HOST_CHECKS)
    found = [each for each in checks if each["check"] not in skipped]
    for name in skipped:
        text = "not checked in a trial"
        found.append({"check": name, "verdict": "ok", "text": text, "next": ""})
    return found
