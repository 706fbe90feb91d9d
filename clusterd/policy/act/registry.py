"""Create a scheduler action (start, stop, ...) and register it in the working set.

The action gets the options of its configured operation and is indexed by its key.

Scheduler rules: ACT-1.
"""

from clusterd.model.cib import Op
from clusterd.model.integers import clamped_int
from clusterd.policy.unpack.attribute_sets import flatten
from clusterd.policy.unpack.operations import find_op, op_meta
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Requires
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import ActionSetup, World

_GAINING = frozenset({"start", "promote"})


def new_action(
    w: World,
    resource: Resource | None,
    key: str,
    task: str,
    node: Node | None,
    *,
    optional: bool,
) -> Action:
    """Create an action without checking for an existing one (ACT-1, ACT-2)."""
    action = Action(
        number=len(w.actions) + 1,
        resource=resource,
        key=key,
        task=task,
        node=node,
        optional=optional,
    )
    w.actions.append(action)
    if resource is None:
        w.global_actions.setdefault(key, []).append(action)
        return action
    action.interval = interval_of(key)
    action.needs = needs_of(resource, task)
    setup = w.action_setups.get(key)
    if setup is None:
        setup = w.action_setups[key] = _read_setup(w, resource, action)
    action.op = setup.op
    action.meta = dict(setup.meta)
    action.params = dict(setup.params)
    resource.actions.append(action)
    resource.actions_by_key.setdefault(key.lower(), []).append(action)
    return action


def interval_of(key: str) -> int:
    """Return the milliseconds at the end of an operation key."""
    digits = key.rpartition("_")[2]
    return clamped_int(digits) if digits.isdecimal() else 0


def needs_of(resource: Resource, task: str) -> Requires:
    """Return whether the task requires quorum, fencing or nothing (ACT-4)."""
    if task not in _GAINING:
        return Requires.NOTHING
    if resource.needs_fencing:
        return Requires.FENCING
    return Requires.QUORUM if resource.needs_quorum else Requires.NOTHING


def _read_setup(w: World, resource: Resource, action: Action) -> ActionSetup:
    """Evaluate the configured operation behind an action (INP-90 to INP-93)."""
    task, interval = action.task, action.interval
    op: Op | None = None
    if not resource.is_collective:
        op = find_op(resource, task, interval, include_disabled=True)
    meta = op_meta(w, resource, task, interval, op)
    params: dict[str, str] = {}
    if op is not None and op.params:
        params = flatten(w, op.params, resource=resource, op=(task, interval))
    return ActionSetup(op=op, meta=meta, params=params)
