"""clusterd makes the calls that Pacemaker made, apart from the differences named here.

Each name in backquotes is a row of the page differences-from-pacemaker-2.1.5.md.
"""

from dataclasses import replace
from difflib import unified_diff

from tests.traces.recording import pacemaker_steps
from tests.traces.service import format_lists
from tests.traces.steps import (
    are_pre_notifications,
    order_violations,
    steps_of,
    without_repeats,
)

_PHASES = ("demote", "stop", "start", "promote")
_EFFECTS = {
    "demote": {"promoted": set.difference, "unpromoted": set.union},
    "stop": dict.fromkeys(("active", "promoted", "unpromoted"), set.difference),
    "start": dict.fromkeys(("active", "unpromoted"), set.union),
}
"""How a finished phase of a transition changes the lists of instances."""


def mismatch(scenario, calls, *, has_hand_over=False):
    """Describe how clusterd's calls violate the expectations; empty if they do not."""
    violations = order_violations(calls, are_pre_notifications)
    expected, found = _expected_steps(scenario), steps_of(calls)
    if has_hand_over:
        expected, found = (
            without_repeats(_with_current_lists(each)) for each in (expected, found)
        )
    lines = [list(map(str, each)) for each in (expected, found)]
    diff = unified_diff(*lines, "expected", "clusterd", n=100, lineterm="")
    return "\n".join([*violations, *diff])


def _expected_steps(scenario):
    match scenario.trigger, scenario.action, scenario.outcome, scenario.disturbance:
        case "replica_crash", "stop", "failure" | "timeout", _:
            return _repeated_stop(scenario)
        case "replica_crash" | "primary_error", "stop", "success", "score":
            return _running_instance_stays(scenario)
        case "primary_error", "stop", "failure" | "timeout", "standby":
            return _blocked_primary(scenario)
    return pacemaker_steps(scenario)


def _repeated_stop(scenario):
    """Expect a second stop, and then the rest of the recovery (`Repeated stop`)."""
    steps = _expected_steps(replace(scenario, outcome="success"))
    at = _position("stop", steps)
    return [*steps[:at], steps[at]._replace(nodes=f"{scenario.node}!"), *steps[at:]]


def _running_instance_stays(scenario):
    """Expect no restart of n3 by the new plan (`Running instance stays`)."""
    steps = pacemaker_steps(replace(scenario, disturbance="undisturbed"))
    at = _position("pre-start", steps)
    lists = next(_with_current_lists(steps[at:])).lists
    return steps[:at] + [e._replace(lists=lists) if e.lists else e for e in steps[at:]]


def _blocked_primary(scenario):
    """Expect the demoted instance to be listed as unpromoted (`Blocked primary`)."""
    theirs = "stop=n3 active=n1,n2,n3 promoted=n1 unpromoted=n2,n3"
    ours = "stop=n3 promote=n2 active=n1,n2,n3 unpromoted=n1,n2,n3"
    steps = pacemaker_steps(scenario)
    return [e._replace(lists=ours) if e.lists == theirs else e for e in steps]


def _with_current_lists(steps):
    """Apply the finished phases to the notification lists (`Lists of a new plan`)."""
    for step in steps:
        if not step.lists:
            yield step
            continue
        pairs = (each.split("=") for each in step.lists.split())
        lists = {name: set(nodes.split(",")) for name, nodes in pairs}
        for phase in _PHASES[: _PHASES.index(step.action.partition("-")[2])]:
            nodes = lists.pop(phase, set())
            for name, change in _EFFECTS[phase].items():
                lists[name] = change(lists.get(name, set()), nodes)
        yield step._replace(lists=format_lists(lists))


def _position(action, steps):
    return [(each.resource, each.action) for each in steps].index(("db", action))
