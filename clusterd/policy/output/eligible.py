"""Decide whether an action enters the transition graph.

Scheduler rules: OUT-10.
"""

from clusterd.policy.world.action import Action

_ANYWHERE = ("stonith", "do_shutdown")


def eligible(action: Action) -> bool:
    """Return whether `action` enters the graph (OUT-10)."""
    return _wanted(action) and _allowed(action) and _reachable(action)


def _wanted(action: Action) -> bool:
    return action.runnable and (action.required or action.always_in_graph)


def _allowed(action: Action) -> bool:
    """Allow only monitors and their cancels for an unmanaged resource."""
    if action.resource is None or action.resource.managed:
        return True
    watching = action.cancel_of if action.task == "cancel" else action.task
    return watching == "monitor"


def _reachable(action: Action) -> bool:
    """Return whether the action needs no node or its node is reachable."""
    if action.pseudo or action.task in _ANYWHERE:
        return True
    node = action.node
    if node is None:
        return False
    if action.task == "lrm_delete":
        return True
    if node.is_guest and not node.needs_reset:
        return True
    return node.online and not node.unclean
