"""Build the transition summary: a line per changed resource or node.

Scheduler rules: ACT-120..124.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.policy.act.lookup import find_actions
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.output.summary_line import Line, NodeLine, ResourceLine, Verb
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """A primitive's nodes, roles and relevant actions (ACT-122)."""

    resource: Resource
    current: Node | None
    assigned: Node | None
    role: Role
    """The current role; STARTED if it is active although its role is Stopped."""
    next_role: Role
    start: Action | None
    promote: Action | None
    demote: Action | None
    stop: Action | None
    migrates: bool

    @property
    def moving(self) -> bool:
        """Whether it leaves one node for another."""
        return (
            self.current is not None
            and self.assigned is not None
            and self.current is not self.assigned
        )


def summarize(w: World) -> Iterator[Line]:
    """Yield the node lines, newest action first, and then the resource lines."""
    for action in reversed(w.actions):
        line = _node_line(action)
        if line is not None:
            yield line
    for resource in w.resources:
        yield from _resource_lines(resource)


def _node_line(action: Action) -> NodeLine | None:
    """Return the line for a fencing or shutdown action (ACT-120)."""
    if action.optional or action.node is None:
        return None
    if action.task == "stonith":
        return NodeLine(
            verb=Verb.FENCE,
            node=action.node.name,
            mode=action.fence_mode,
            launcher=_launcher(action.node),
            reason=action.reason,
        )
    if action.task == "do_shutdown" and action.reason:
        return NodeLine(verb=Verb.SHUTDOWN, node=action.node.name, reason=action.reason)
    return None


def _launcher(node: Node) -> str:
    connection = node.connection
    if connection is None or connection.launcher is None:
        return ""
    return connection.launcher.id


def _resource_lines(resource: Resource) -> Iterator[ResourceLine]:
    if resource.is_bundle:
        for each in resource.replicas:
            for part in (each.ip, each.container, each.connection, each.child):
                if part is not None:
                    yield from _resource_lines(part)
    elif resource.is_collective:
        for child in resource.children:
            yield from _resource_lines(child)
    else:
        yield from _leaf_lines(resource)


def _leaf_lines(resource: Resource) -> Iterator[ResourceLine]:
    change = change_of(resource)
    if change is None:
        return
    if change.role is change.next_role:
        line = _same_role(change)
    elif _must_stop(change):
        yield from _stops(change)
        return
    else:
        line = _other_role(change)
    if line is not None:
        yield line


def change_of(resource: Resource) -> Change | None:
    """Return the resource's change, or None if it gets no line (ACT-121)."""
    current, assigned = current_of(resource), resource.assigned_node
    role = resource.role
    if current is not None and role is Role.STOPPED:
        role = Role.STARTED
    nowhere = current is None and assigned is None
    gone = resource.removed and role <= Role.STOPPED
    if nowhere or gone or not resource.managed:
        return None
    start = newest_on(resource, "start", assigned)
    migrate = newest_on(resource, "migrate_from", assigned)
    return Change(
        resource=resource,
        current=current,
        assigned=assigned,
        role=role,
        next_role=resource.next_role,
        start=start,
        promote=newest_on(resource, "promote", assigned),
        demote=newest_on(resource, "demote", assigned),
        stop=_stop(resource, current, start),
        migrates=current is not None and migrate is not None and migrate.runnable,
    )


def newest_on(resource: Resource, task: str, node: Node | None) -> Action | None:
    """Return the newest action for `task` on `node`, or on any node if it is None.

    As a side effect, an action without a node is assigned to `node` (OUT-56).
    """
    found = find_actions(resource, f"{resource.id}_{task}_0", node)
    return found[0] if found else None


def _stop(
    resource: Resource, current: Node | None, start: Action | None
) -> Action | None:
    """ACT-122: the stop on the current node, or any if it will not start again."""
    runs_again = start is not None and start.runnable
    stop = newest_on(resource, "stop", current if runs_again else None)
    if stop is None and resource.stop_unexpected:
        return newest_on(resource, "stop", None)
    return stop


def _same_role(c: Change) -> ResourceLine | None:
    """Return the line for a resource that keeps its role (ACT-123)."""
    if c.migrates:
        return _between(c, Verb.MIGRATE, c.start, None)
    if c.resource.reload:
        return _between(c, Verb.RELOAD, c.start, None)
    if c.start is None or c.start.optional:
        again = _required(c.demote) and _required(c.promote)
        return _between(c, Verb.REPROMOTE, c.promote, c.demote) if again else None
    return _restart_line(c, c.start)


def _between(
    c: Change, verb: Verb, action: Action | None, because: Action | None
) -> ResourceLine:
    return _line(c, verb, c.current, c.assigned, action, because)


def _line(
    c: Change,
    verb: Verb,
    source: Node | None,
    target: Node | None,
    action: Action | None,
    because: Action | None,
) -> ResourceLine:
    """Return the line that describes `action`, with the reason of `because`."""
    return ResourceLine(
        verb=verb,
        resource=c.resource.id,
        source=source.name if source is not None else None,
        target=target.name if target is not None else None,
        role=c.role,
        next_role=c.next_role if target is not None else Role.STOPPED,
        role_matters=c.role > Role.STARTED or c.next_role > Role.UNPROMOTED,
        reason=because.reason if because is not None else "",
        blocked=action is not None and not action.runnable,
    )


def _required(action: Action | None) -> bool:
    return action is not None and action.required


def _restart_line(c: Change, start: Action) -> ResourceLine:
    """Return the line for a resource whose start is required (ACT-123.4 to 123.7)."""
    if not start.runnable:
        return _line(c, Verb.STOP, c.current, None, c.stop, _reasoned(c.stop, start))
    if c.resource.failed:
        return _between(c, Verb.RECOVER, c.stop, c.stop)
    if c.moving:
        return _between(c, Verb.MOVE, c.stop, c.stop)
    return _between(c, Verb.RESTART, start, start)


def _reasoned(stop: Action | None, start: Action | None) -> Action | None:
    """Return the stop if it has a reason, else the start."""
    return stop if stop is not None and stop.reason else start


def _must_stop(c: Change) -> bool:
    blocked = c.start is not None and not c.start.runnable
    return c.stop is not None and (c.next_role is Role.STOPPED or blocked)


def _stops(c: Change) -> Iterator[ResourceLine]:
    """Yield one Stop line per active node (ACT-124.1)."""
    for node in c.resource.active:
        stop = newest_on(c.resource, "stop", node)
        yield _line(c, Verb.STOP, node, None, stop, _reasoned(stop, c.start))


def _other_role(c: Change) -> ResourceLine | None:
    """Return the line for a resource that changes its role (ACT-124.2 to 124.8)."""
    if c.stop is not None and c.resource.failed and c.resource.must_stop:
        return _between(c, Verb.RECOVER, c.stop, c.start or c.stop)
    if c.moving:
        return _between(c, Verb.MOVE, c.stop, c.stop)
    if c.resource.reload:
        return _between(c, Verb.RELOAD, c.start, None)
    if _required(c.stop):
        return _between(c, Verb.RESTART, c.start, c.start)
    return _role_alone(c)


def _role_alone(c: Change) -> ResourceLine | None:
    """Return a Demote, Promote or Start line (ACT-124.6 to 124.8)."""
    if c.role is Role.PROMOTED:
        return _between(c, Verb.DEMOTE, c.demote, c.demote)
    if c.next_role is Role.PROMOTED:
        return _between(c, Verb.PROMOTE, c.promote, c.promote)
    if c.role is Role.STOPPED and c.next_role > Role.STOPPED:
        return _between(c, Verb.START, c.start, c.start)
    return None
