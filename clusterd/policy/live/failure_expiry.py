"""Find expired fail counts to clear, and the time at which to rerun the scheduler.

Scheduler rules: HIS-45, HIS-89.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.model.backoff import has_failed_stop
from clusterd.model.clone_timeouts import is_clone_timeout
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.reason import Reason
from clusterd.model.result import FailCount
from clusterd.policy.act.reasons import EXPIRED
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.unpack.values import seconds

"""The scheduler's reason for clearing an expired failure; it must match exactly."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpiredFailCount:
    """A fail count to clear."""

    node: NodeName
    name: ResourceName
    reason: Reason


def expired_fail_counts(context: DecisionContext) -> list[ExpiredFailCount]:
    """Return the fail counts to clear, sorted and without duplicates.

    The scheduler clears only failures that it finds in the operation history. Counts
    that have expired, or whose resource was removed, are cleared even without one.
    """
    found: dict[tuple[NodeName, ResourceName], ExpiredFailCount] = {}
    for each in (*_decided(context), *_overdue(context)):
        if not _belongs_to_open_stop(context, each):
            found.setdefault((each.node, each.name), each)
    return [found[key] for key in sorted(found)]


def next_recheck(context: DecisionContext) -> float | None:
    """Return when to plan again even if nothing happens, or None.

    That is when a hold ends, or one second after a failure expires (HIS-44).
    """
    now = context.state.now_wall
    times = [hold.until_wall for hold in context.state.status.holds]
    times += [_expiry(context, each) for each in context.state.status.fail_counts]
    recheck = context.world.recheck
    times.append(float(recheck) if recheck is not None else None)
    return min(
        (each for each in times if each is not None and each > now), default=None
    )


def _belongs_to_open_stop(context: DecisionContext, expired: ExpiredFailCount) -> bool:
    """Tell whether the count of a failed stop is still needed.

    That of a removed resource has the backoff. That of a configured one stays while an
    operation is pending, because the probe after its expiry could not follow.
    """
    status, place = context.state.status, (expired.node, expired.name)
    history, count = status.of(*place), status.fail_count(*place)
    if history is None or count is None or not has_failed_stop(history):
        return False
    return bool(history.pending if expired.name in context.primitives else count.streak)


def _decided(context: DecisionContext) -> Iterator[ExpiredFailCount]:
    """Yield the existing fail counts that the scheduler clears."""
    counted = {
        (each.node, history_name(each.instance))
        for each in context.state.status.fail_counts
        if each.count
    }
    for leaf in leaves(context.world):
        for action in leaf.actions:
            if action.task != "clear_failcount" or action.node is None:
                continue
            node, name = NodeName(action.node.name), base_name(leaf)
            if action.reason == EXPIRED and not leaf.failure_timeout:
                continue  # A blocking failure needs a manual cleanup (HIS-87).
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
    """Return when a fail count expires, or None if it does not."""
    name = history_name(count.instance)
    if not count.count:
        return None  # Only a streak is left, which the coordinator ends.
    history = context.state.status.of(count.node, name)
    failure = history.failure if history is not None else None
    if failure is not None and is_clone_timeout(context.state.configuration, failure):
        return None  # It is still timing out; its restart may be deferred.
    leaf = next((e for e in leaves(context.world) if base_name(e) == name), None)
    timeout = seconds(leaf.failure_timeout) if leaf is not None else 0
    return float(int(count.last_wall) + timeout + 1) if timeout > 0 else None
