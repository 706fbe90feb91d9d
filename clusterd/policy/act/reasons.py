"""Attach to a scheduler action the reasons why it must run or cannot run.

Scheduler rules: ACT-6.
"""

from clusterd.policy.world.action import Action

EXPIRED = "it expired"
REDEFINED = "resource definition change"
NODE_AVAILABILITY = "node availability"
"""A placeholder; `PlacementReasons` gives a better reason for a live cluster."""


def set_reason(
    action: Action,
    text: str,
    *,
    overwrite: bool = False,
    rule: str = "",
    source: str = "",
) -> None:
    """Add a reason; it replaces the displayed one only with `overwrite`."""
    entry = (text, rule, source)
    if action.reason and not overwrite:
        if entry not in action.reasons:
            action.reasons.append(entry)
        return
    action.reason = text
    if entry in action.reasons:
        action.reasons.remove(entry)
    action.reasons.insert(0, entry)


def set_cause(
    action: Action,
    other: Action,
    what: str,
    *,
    overwrite: bool = False,
    rule: str = "ACT-6",
) -> None:
    """Name another resource's action as the reason for `action` (ACT-6).

    `what` is "required", "unrunnable" or "unmigrateable" (Pacemaker's spelling).
    Nothing is recorded if both actions belong to the same resource.
    """
    if other.resource is not None and other.resource is action.resource:
        return
    whose = other.resource.id if other.resource is not None else ""
    text = " ".join([what, *([whose] if whose else []), other.task])
    action.blamed[text] = (what, other)
    set_reason(action, text, overwrite=overwrite, rule=rule, source=other.key)
