"""The Nagios plugin output and exit code of `status --check`."""

from clusterd.analysis.status_text import is_silent
from clusterd.state.documents import NodeStateName, StatusDocument

OK, WARNING, CRITICAL, UNKNOWN = range(4)
_CODES = {"OK": OK, "DEGRADED": WARNING, "FAILED": CRITICAL, "UNKNOWN": UNKNOWN}
_OTHER_STATES: dict[NodeStateName, str] = {
    "standby": "in standby",
    "maintenance": "in maintenance",
    "witness": "as witness",
}
_LABELS = ("OK", "WARNING", "CRITICAL", "UNKNOWN")


def nagios_result(document: StatusDocument) -> tuple[str, int]:
    """Return the line (with performance data) and the exit code 0 to 3.

    Source: Monitoring Plugins Development Guidelines, "Plugin output".
    """
    code = _CODES[document["health"]]
    nodes = document["nodes"]
    online = sum(e["state"] == "online" and not is_silent(e, document) for e in nodes)
    running = sum(each["running"] for each in document["resources"])
    expected = sum(each["expected"] for each in document["resources"])
    states = [each["state"] for each in nodes]
    others = "".join(
        f", {states.count(state)} {words}"
        for state, words in _OTHER_STATES.items()
        if state in states
    )
    worst = [each["text"] for each in document["problems"][:3]]
    facts = "; ".join(worst) or (
        f"{online} of {len(nodes)} nodes online{others}, {running} resources running"
    )
    facts = facts.replace("|", "/")  # A `|` would start the performance data.
    numbers = (
        f"nodes_online={online};;;0;{len(nodes)}"
        f" resources_running={running};;;0;{expected}"
        f" problems={len(document['problems'])}"
    )
    return f"CLUSTER {_LABELS[code]}: {facts} | {numbers}", code
