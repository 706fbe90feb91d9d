"""Reduce recorded calls to steps, which do not depend on timing, and check their order.

A step is one action or notification of a resource, on all nodes that get it together.
As text it is a line such as `db stop n1!,n3`, where `!` marks a failure or a timeout.
"""

from itertools import combinations
from typing import NamedTuple


class Step(NamedTuple):
    resource: str
    action: str
    nodes: str
    lists: str = ""

    def __str__(self):
        return " ".join(self).strip()

    @classmethod
    def parse(cls, line):
        return cls(*line.split(maxsplit=3))


def steps_of(calls):
    """Return the steps of one resource after the other."""
    return [_step(each) for each in _groups(calls)]


def are_pre_notifications(first, then):
    """Tell whether two calls may overlap (`Overlapping pre-notifications`)."""
    return first.action.startswith("pre-") and then.action.startswith("pre-")


def without_repeats(steps):
    """Merge equal pre-notifications in a row (`Repeated pre-notification`)."""
    merged = []
    for step in steps:
        is_repeat = merged and merged[-1]._replace(nodes=step.nodes) == step
        if is_repeat and step.action.startswith("pre-"):
            nodes = {*merged.pop().nodes.split(","), *step.nodes.split(",")}
            kept = sorted(each for each in nodes if f"{each}!" not in nodes)
            merged.append(step._replace(nodes=",".join(kept)))
        else:
            merged.append(step)
    return merged


def order_violations(calls, may_overlap=lambda _first, _then: False):
    """Describe each call that began before one that it must wait for had ended."""
    groups = _groups(each for each in calls if each.action != "monitor")
    pairs = [
        (first, then)
        for first, then in combinations(groups, 2)
        if first[0].resource == then[0].resource and not may_overlap(first[0], then[0])
    ]
    for call in calls:
        if (call.resource, call.action) == ("app", "start"):
            promotions = _calls_before(call, calls, "db", "promote")
            if not promotions or promotions[-1].status != 0:
                return [f"`{_step([call])}` follows no successful promotion"]
            later = (e for e in groups if e[0].began > promotions[-1].began)
            notified = [e for e in later if e[0].action == "post-promote"]
            pairs += [(each, [call]) for each in notified[:1]]
        elif (call.resource, call.action) == ("db", "demote"):
            starts = _calls_before(call, calls, "app", "start")
            stops = _calls_before(call, calls, "app", "stop")
            if len(stops) < len(starts) + (call.node == "n1"):
                return [f"`{_step([call])}` began while app was running"]
            pairs += [([each], [call]) for each in stops]
    return [
        f"`{_step(then)}` began before the end of `{_step(first)}`"
        for first, then in pairs
        if then[0].began < max(each.ended for each in first)
    ]


def _calls_before(call, calls, resource, action):
    """Return the earlier calls of an action on the same node."""
    return [
        each
        for each in calls
        if (each.resource, each.action, each.node) == (resource, action, call.node)
        and each.began < call.began
    ]


def _groups(calls):
    groups = []
    for call in sorted(calls, key=lambda each: (each.resource, each.began)):
        if (group := _group_of(call, groups)) is None:
            groups.append([call])
        else:
            group.append(call)
    return groups


def _group_of(call, groups):
    """Return the step that a call continues. Pre-notifications can interleave."""
    for group in reversed(groups):
        if any(each.node == call.node for each in group):
            return None
        first = group[0]
        if _kind(first) == _kind(call):
            return group
        if not are_pre_notifications(first, call):
            return None
    return None


def _kind(call):
    return call.resource, call.action, call.lists


def _step(group):
    nodes = sorted(e.node if e.status in (0, 8) else f"{e.node}!" for e in group)
    return Step(group[0].resource, group[0].action, ",".join(nodes), group[0].lists)
