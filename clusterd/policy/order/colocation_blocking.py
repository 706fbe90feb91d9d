"""Block resources that must be colocated with one that cannot start.

Scheduler rules: ORD-50.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.act.lookup import find_first
from clusterd.policy.act.reasons import set_reason
from clusterd.policy.order.propagation_types import Propagation
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource


def block_colocated(p: Propagation, action: Action) -> None:
    """Block the dependents if `action` is an unrunnable start or promote."""
    resource = action.resource
    if action.runnable or resource is None or action.task not in {"start", "promote"}:
        return
    top = resource.top
    if not _is_fully_blocked(top, action.task):
        return
    for colocation in top.with_this:
        if colocation.score < INFINITY:
            continue
        if action.task == "promote" and colocation.primary_role is not Role.PROMOTED:
            continue
        task = "promote" if colocation.dependent_role is Role.PROMOTED else "start"
        _block(p, colocation.dependent, task, resource)


def _is_fully_blocked(top: Resource, task: str) -> bool:
    """Return whether the task is unrunnable for every child."""
    for child in top.children:
        part = find_first(child, task, None)
        if part is None or part.runnable:
            return False
    return True


def _block(p: Propagation, resource: Resource, task: str, cause: Resource) -> None:
    """Make the task unrunnable for a dependent and its descendants."""
    actions = resource.actions
    for index in range(len(actions) - 1, -1, -1):
        action = actions[index]
        if action.task != task or not action.runnable:
            continue
        action.runnable = False
        text = f"colocation with {cause.id}"
        set_reason(action, text, rule="ORD-50", source=cause.id)
        block_colocated(p, action)
        p.update(action)
    for child in resource.children:
        _block(p, child, task, cause)
