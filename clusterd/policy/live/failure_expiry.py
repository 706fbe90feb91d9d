"""Fail counts to clear, and when time alone changes the plan (HIS-45, HIS-89)."""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.reason import Reason
from clusterd.model.result import FailCount
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.unpack.values import seconds
from clusterd.policy.world.resource import Resource

_EXPIRED = "it expired"
"""The scheduler's reason for clearing what is old."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpiredFailCount:
    """A fail count that counts no longer."""

    node: NodeName
    name: ResourceName
    reason: Reason

    @property
    def instance(self) -> InstanceName:
        """Return the name under which it is counted."""
        return InstanceName(self.name)


def expired_fail_counts(context: DecisionContext) -> list[ExpiredFailCount]:
    """Return what is cleared, in a stable order, each count once.

    The scheduler clears where it meets a failure in a history. What has expired, or
    counts for nothing that exists, is cleared also where the history is gone.
    """
    found: dict[tuple[NodeName, ResourceName], ExpiredFailCount] = {}
    for each in (*_decided(context), *_overdue(context)):
        found.setdefault((each.node, each.name), each)
    return [found[key] for key in sorted(found)]


def next_recheck(context: DecisionContext) -> float | None:
    """Return when to plan again though nothing happens, or None.

    A hold ends, or a failure expires: the second after it has (HIS-44).
    """
    now = context.state.now_wall
    times = [hold.until_wall for hold in context.state.status.holds]
    times += [_expiry(context, each) for each in context.state.status.fail_counts]
    recheck = context.world.recheck
    times.append(float(recheck) if recheck is not None else None)
    return min(
        (each for each in times if each is not None and each > now), default=None
    )


def _decided(context: DecisionContext) -> Iterator[ExpiredFailCount]:
    """Yield what the scheduler clears, as far as there is anything to clear."""
    counted = {
        (each.node, history_name(each.instance))
        for each in context.state.status.fail_counts
    }
    for leaf in leaves(context.world):
        for action in leaf.actions:
            if action.task != "clear_failcount" or action.node is None:
                continue
            node, name = NodeName(action.node.name), base_name(leaf)
            if action.reason == _EXPIRED and not leaf.failure_timeout:
                continue  # What blocks waits for a person, not for a clock (HIS-87).
            if (node, name) in counted:
                reason = Reason(text=action.reason, rule="HIS-45")
                yield ExpiredFailCount(node=node, name=name, reason=reason)


def _overdue(context: DecisionContext) -> Iterator[ExpiredFailCount]:
    for count in context.state.status.fail_counts:
        name = history_name(count.instance)
        if context.world.node(count.node) is None:
            continue
        if name not in context.primitives:
            reason = Reason(text="it is no longer configured", rule="ACT-10")
            yield ExpiredFailCount(node=count.node, name=name, reason=reason)
            continue
        ends = _expiry(context, count)
        if ends is not None and ends <= context.state.now_wall:
            reason = Reason(text="its failures have expired", rule="HIS-45")
            yield ExpiredFailCount(node=count.node, name=name, reason=reason)


def _expiry(context: DecisionContext, count: FailCount) -> float | None:
    """Return the instant from which a count counts no more, None: it stays."""
    leaf = _leaf(context, history_name(count.instance))
    timeout = seconds(leaf.failure_timeout) if leaf is not None else 0
    return float(int(count.last_wall) + timeout + 1) if timeout > 0 else None


def _leaf(context: DecisionContext, name: ResourceName) -> Resource | None:
    for leaf in leaves(context.world):
        if base_name(leaf) == name:
            return leaf
    return None
