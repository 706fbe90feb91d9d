"""Create the pseudo-actions of groups, clones and bundles.

Scheduler rules: ACT-32..35.
"""

from dataclasses import dataclass

from clusterd.model.score import INFINITY
from clusterd.policy.act.actions import pseudo
from clusterd.policy.act.primitive import create_primitive
from clusterd.policy.assign.promotion import reset_priorities
from clusterd.policy.output.notify import order_notifications
from clusterd.policy.unpack.values import is_true
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


@dataclass(slots=True)
class _Changes:
    """The activity of the primitives in a collective's instances (ACT-33)."""

    active: bool = False
    starting: bool = False
    stopping: bool = False
    restarting: bool = False
    """A single primitive both stops and starts."""


def create_resource(w: World, resource: Resource) -> None:
    """Create every action of a resource and of its parts."""
    match resource.kind:
        case Kind.PRIMITIVE:
            create_primitive(w, resource)
        case Kind.GROUP:
            _create_group(w, resource)
        case Kind.CLONE:
            _create_clone(w, resource)
        case Kind.BUNDLE:
            _create_bundle(w, resource)


def _create_group(w: World, group: Resource) -> None:
    """Create the members' actions and the group's pseudo-actions (ACT-32)."""
    for member in group.children:
        create_resource(w, member)
    tasks = ["start", "running", "stop", "stopped"]
    if is_true(group.meta.get("promotable")):
        tasks += ["demote", "demoted", "promote", "promoted"]
    for task in tasks:
        pseudo(w, group, task, optional=True, runnable=True)


def _create_clone(w: World, clone: Resource) -> None:
    """Create a clone's actions (ACT-33, ACT-34)."""
    _create_instances(w, clone, clone.children, notify=clone.notify)
    if clone.promotable:
        _create_promotable(w, clone)


def _create_instances(
    w: World, collective: Resource, instances: list[Resource], *, notify: bool
) -> None:
    """Create the instances' actions and the enclosing pseudo-actions (ACT-33)."""
    for instance in instances:
        create_resource(w, instance)
    changes = _Changes()
    for instance in instances:
        for leaf in instance.leaves():
            _note_changes(leaf, changes)
    start, running = _pseudo_pair(
        w, collective, "start", "running", needed=changes.starting
    )
    running.runnable = running.runnable or changes.active or changes.starting
    stop, stopped = _pseudo_pair(
        w, collective, "stop", "stopped", needed=changes.stopping
    )
    stopped.runnable = True
    if not changes.restarting:
        stop.migratable = True
    if notify:
        order_notifications(w, collective, "start", start, running)
        order_notifications(w, collective, "stop", stop, stopped)


def _pseudo_pair(
    w: World, collective: Resource, task: str, completion: str, *, needed: bool
) -> tuple[Action, Action]:
    """Return a collective's pseudo-actions for a task and for its completion."""
    first = pseudo(w, collective, task, optional=not needed, runnable=True)
    last = pseudo(w, collective, completion, optional=not needed, runnable=False)
    last.priority = INFINITY
    return first, last


def _note_changes(leaf: Resource, changes: _Changes) -> None:
    """Add one primitive's activity to `changes`."""
    changes.active = changes.active or bool(leaf.active)
    starting = stopping = False
    for action in leaf.actions:
        if action.optional:
            continue
        if action.task == "start":
            starting = starting or action.runnable
        elif action.task == "stop":
            stopping = stopping or action.runnable or action.pseudo
    changes.starting = changes.starting or starting
    changes.stopping = changes.stopping or stopping
    changes.restarting = changes.restarting or (starting and stopping)


def _create_promotable(w: World, clone: Resource) -> None:
    """Create a promotable clone's promote and demote pseudo-actions (ACT-34)."""
    for instance in clone.children:
        create_resource(w, instance)
    required = {
        action.task
        for instance in clone.children
        for leaf in instance.leaves()
        for action in leaf.actions
        if not action.optional
    }
    promote, promoted = _pseudo_pair(
        w, clone, "promote", "promoted", needed="promote" in required
    )
    demote, demoted = _pseudo_pair(
        w, clone, "demote", "demoted", needed="demote" in required
    )
    promoted.runnable = demoted.runnable = True
    if clone.notify:
        order_notifications(w, clone, "promote", promote, promoted)
        order_notifications(w, clone, "demote", demote, demoted)
    reset_priorities(clone)


def _create_bundle(w: World, bundle: Resource) -> None:
    """Create the actions of a bundle's parts and its pseudo-actions (ACT-35)."""
    for replica in bundle.replicas:
        for part in (replica.ip, replica.container, replica.connection):
            if part is not None:
                create_resource(w, part)
    containers = [replica.container for replica in bundle.replicas]
    _create_instances(w, bundle, containers, notify=False)
    clone = bundle.bundled_clone
    if clone is None:
        return
    create_resource(w, clone)
    if clone.promotable:
        for task in ("promote", "promoted", "demote", "demoted"):
            action = pseudo(w, bundle, task, optional=True, runnable=True)
            if task in {"promoted", "demoted"}:
                action.priority = INFINITY
