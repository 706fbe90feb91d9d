"""Read fail counts and last-failure times from node attributes.

Scheduler rules: HIS-85..90.
"""

import re

from clusterd.model.cib import HistoryOp, Op
from clusterd.model.score import add_scores
from clusterd.policy.history.record import expected_rc, interval_of
from clusterd.policy.unpack.values import (
    parse_int,
    parse_interval,
    parse_score,
    seconds,
)
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_COUNT = "fail-count-"
_LAST = "last-failure-"
_OPERATION = re.compile(r"#.+_[0-9]+")
_INSTANCE_AND_OPERATION = re.compile(r"(:[0-9]+)?#.+_[0-9]+")
_INSTANCE = re.compile(r":[0-9]+$")


def fail_count(
    w: World,
    resource: Resource,
    node: Node,
    *,
    effective: bool = True,
    launched: bool = False,
    entry: HistoryOp | None = None,
) -> int:
    """Return the fail count of `resource` on `node`, 0 to INFINITY (HIS-86..90).

    With `effective`, an expired count is 0. With `launched`, the resources it launches
    are included. `entry` is the history entry being replayed, if any (HIS-88). As a
    side effect, a blocking failure disables the resource's failure timeout (HIS-87).
    """
    raw = _raw_count(w, resource, node)
    if raw > 0 and resource.failure_timeout > 0 and _blocks(w, resource, node, entry):
        resource.failure_timeout = 0
    if effective and raw > 0 and _expired(w, resource, node):
        raw = 0
    if launched and resource.bundle is None:
        for each in resource.launched:
            raw = add_scores(raw, fail_count(w, each, node, effective=effective))
    return raw


def last_failure(resource: Resource, node: Node) -> int:
    """Return the Unix time of the last failure on the node, or 0 (HIS-86)."""
    return max(
        (parse_int(text) or 0 for text in _values(resource, node, _LAST)), default=0
    )


def has_fail_counts(node: Node) -> bool:
    """Return whether the node has any fail-count attribute."""
    return any(name.startswith(_COUNT) for name in node.attributes)


def failure_name(resource: Resource) -> str:
    """Return the name under which failures are counted (HIS-85)."""
    name = resource.history_id or resource.id
    return name if resource.unique else _INSTANCE.sub("", name)


def _raw_count(w: World, resource: Resource, node: Node) -> int:
    """Add up the counts of all operations (HIS-86)."""
    count = 0
    for text in _values(resource, node, _COUNT):
        count = add_scores(count, parse_score(w, text))
    return count


def _values(resource: Resource, node: Node, prefix: str) -> list[str]:
    """Return the node's values of the attributes that count `resource`'s failures."""
    start = prefix + failure_name(resource)
    rest = _OPERATION if resource.unique else _INSTANCE_AND_OPERATION
    return [
        value
        for name, value in node.attributes.items()
        if name.startswith(start) and rest.fullmatch(name, len(start))
    ]


def _expired(w: World, resource: Resource, node: Node) -> bool:
    """Return whether the last failure is older than `failure-timeout` (HIS-89)."""
    last = last_failure(resource, node)
    timeout = seconds(resource.failure_timeout)
    return last > 0 and timeout > 0 and w.now > last + timeout


def _blocks(w: World, resource: Resource, node: Node, entry: HistoryOp | None) -> bool:
    """HIS-88: an operation with on-fail="block" failed."""
    blocking = [op for op in resource.ops if op.get("on-fail") == "block"]
    if not blocking:
        return False
    entries = (entry,) if entry is not None else _entries(w, resource, node)
    return any(_failed(resource, op, each) for op in blocking for each in entries)


def _entries(w: World, resource: Resource, node: Node) -> tuple[HistoryOp, ...]:
    """Return the resource's recorded operations on `node`."""
    found = w.histories.get(node, {}).get(failure_name(resource))
    return found.operations if found is not None else ()


def _failed(resource: Resource, op: Op, entry: HistoryOp) -> bool:
    """Return whether `entry` is a failure of the configured operation `op`."""
    name, interval = op.get("name") or "", parse_interval(op.get("interval"))
    if entry.get("operation") != name or interval_of(entry) != interval:
        return False
    own = failure_name(resource)
    if entry.get("id") == f"{own}_last_failure_0":
        return True
    wrong = parse_int(entry.get("rc-code") or "") != expected_rc(entry)
    return wrong and entry.get("id") == f"{own}_{name}_{interval}"
