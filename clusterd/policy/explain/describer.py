"""The words for what only the surroundings of a decision know.

A decision about a CIB speaks of ids. The live cluster knows more: what copies are
called, who asked for a hold, what an agent said. `live.LiveWords` is the other one.
"""

from typing import Protocol

from clusterd.model.reason import Reason, ScorePart
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


class Describer(Protocol):
    """What is said differently offline and live."""

    def name(self, resource: Resource) -> str:
        """Return what people call it."""
        ...

    def part(self, node: Node, part: ScorePart) -> ScorePart:
        """Return a part of a score in other words."""
        ...

    def unavailable(self, node: Node) -> Reason | None:
        """Return why a node may run nothing at all, or None (PLC-10)."""
        ...

    def why_unmanaged(self, leaf: Resource) -> Reason:
        """Return why an unmanaged resource is left alone."""
        ...

    def awaited_fencing(self, leaf: Resource, node: Node) -> Node | None:
        """Return the lost node whose fencing it has to wait for (ACT-87)."""
        ...

    def placement_reasons(self, leaf: Resource) -> tuple[Reason, ...]:
        """Return what else is known about where it goes; empty: nothing."""
        ...

    def reasons(self, action: Action) -> tuple[Reason, ...]:
        """Return why an action is due, the deciding cause first."""
        ...

    def fence_mode(self, mode: str) -> str:
        """Return how a node is fenced, of which the graph says off, reboot or on."""
        ...

    def is_carried_out(self, action: Action) -> bool:
        """Tell whether an action of the graph is done now."""
        ...

    def blocked_actions(self) -> tuple[str, ...]:
        """Return what is wanted and cannot be done now, in words."""
        ...


class CibDescriber:
    """What a CIB itself says."""

    def name(self, resource: Resource) -> str:
        """Return its id."""
        return resource.id

    def part(self, _: Node, part: ScorePart) -> ScorePart:
        """Return the part as it is."""
        return part

    def unavailable(self, node: Node) -> Reason | None:
        """Return what the flags of the node say (PLC-10)."""
        text = _state_of(node)
        return Reason(text=text, rule="PLC-10") if text else None

    def why_unmanaged(self, leaf: Resource) -> Reason:
        """Return what the flags of the resource say (PLC-161)."""
        resting = next((each for each in leaf.active if each.maintenance), None)
        if leaf.blocked:
            text = "blocked after a failure"
        elif resting is not None:
            text = f"{resting.name} is in maintenance"
        elif leaf.in_maintenance:
            text = "in maintenance"
        else:
            text = "unmanaged"
        return Reason(text=text, rule="PLC-161")

    def awaited_fencing(self, leaf: Resource, _: Node) -> Node | None:
        """Return the unclean node it was active on, if it needs fencing (ACT-87)."""
        if not leaf.needs_fencing:
            return None
        return next((each for each in leaf.active if each.unclean), None)

    def placement_reasons(self, _: Resource) -> tuple[Reason, ...]:
        """Return nothing: a CIB has no more to say."""
        return ()

    def reasons(self, action: Action) -> tuple[Reason, ...]:
        """Return the trail of the action, else what its place says."""
        noted = tuple(
            Reason(text=text, rule=rule, source=source)
            for text, rule, source in action.reasons
        )
        if noted:
            return noted
        if action.resource is None:
            return (Reason(text="it is asked for", rule="ACT-92"),)
        return (obstacle(action) or _implied(action, action.resource),)

    def fence_mode(self, mode: str) -> str:
        """Return the mode as it is."""
        return mode

    def is_carried_out(self, _: Action) -> bool:
        """Return True: who wrote the CIB does all of it."""
        return True

    def blocked_actions(self) -> tuple[str, ...]:
        """Return nothing: what waits for ever is seen by going through the graph."""
        return ()


def _state_of(node: Node) -> str:
    flags = (
        (node.unclean and not node.online, "lost, and not fenced yet"),
        (node.unclean, f"to be fenced: {node.fenced_reason or 'unclean'}"),
        (node.pending, "joining"),
        (not node.online, "offline"),
        (node.shutdown, "shutting down"),
        (node.standby_onfail, "in standby after a failure"),
        (node.standby, "in standby"),
        (node.maintenance, "in maintenance"),
    )
    return next((text for is_set, text in flags if is_set), "")


_BY_TASK = {
    "promote": ("it is chosen for the promoted role", "PLC-125"),
    "migrate_to": ("it moves, and may migrate", "ACT-60"),
    "migrate_from": ("it moves, and may migrate", "ACT-60"),
    "delete": ("its history is no longer needed", "ACT-110"),
    "lrm_delete": ("its history is no longer needed", "ACT-110"),
    "notify": ("its copies are told", "ACT-100"),
    "notified": ("its copies are told", "ACT-100"),
}


def _implied(action: Action, resource: Resource) -> Reason:
    """Return why an action is due that nothing was noted about."""
    match action.task:
        case "start" | "promote" if not resource.active:
            return Reason(text="it shall run", rule="ACT-24")
        case "stop" | "demote" | "start":
            return _leaving(action.task, resource)
        case "monitor" if action.interval:
            return Reason(text="it is to be watched in its role", rule="ACT-55")
        case "monitor":
            return Reason(text="its state there is not known", rule="ACT-42")
        case _:
            text, rule = _BY_TASK.get(action.task, ("it follows from others", "ACT-10"))
            return Reason(text=text, rule=rule)


def obstacle(action: Action) -> Reason | None:
    """Return why what stops cannot start again, if that is why it stops."""
    resource = action.resource
    if action.task != "stop" or resource is None:
        return None
    for start in reversed(resource.actions):
        if start.task == "start" and not start.runnable and start.reasons:
            text, rule, source = start.reasons[0]
            return Reason(text=text, rule=rule, source=source)
    return None


def _leaving(task: str, resource: Resource) -> Reason:
    """Return why it does not just go on where it is."""
    new, current = resource.assigned_node, current_of(resource)
    if new is None:
        return Reason(text="no node may run it", rule="PLC-32")
    if task == "demote" and new is current:
        return Reason(text="its role changes", rule="ACT-22")
    if new is not current and current is not None:
        return Reason(text=f"it moves from {current.name} to {new.name}", rule="PLC-33")
    return Reason(text="it restarts", rule="ACT-22")
