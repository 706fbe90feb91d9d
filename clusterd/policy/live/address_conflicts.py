"""Order a start after the stop of another resource that has the same address.

The scheduler identifies resources by name. It sees no connection between the old and
new name of a renamed resource, between resources that exchange a unique parameter such
as an address, or between a clone's anonymous and named instances.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace

from clusterd.model.address_agents import with_scoped_address
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Primitive
from clusterd.model.status import NodeHistory, Operation
from clusterd.policy.digest import resolve_operation
from clusterd.policy.live.cib_history import recorded_operation
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.live.notation import milliseconds
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_ACTIVATING = frozenset({"start", "migrate_from"})


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class _OutdatedInstance:
    """A running instance that was removed or whose parameters have changed."""

    leaf: Resource
    node: Node
    operation: Operation
    """The operation that started it."""
    configured: Primitive | None
    """Its agent and parameters on the node where it is to run."""

    def conflicts_with(self, successor: Primitive) -> bool:
        """Tell whether `successor` takes over a unique value from this instance."""
        had = _unique_values(successor, self.operation.agent, self.operation.params)
        wanted = _unique_values(successor, str(successor.agent), successor.params)
        old = self.configured
        kept = (
            _unique_values(successor, str(old.agent), old.params)
            if old
            else [None] * len(had)
        )
        return any(a == b != c for a, b, c in zip(had, wanted, kept, strict=True))

    def is_replaced_in(self, clone: Clone | None) -> bool:
        """Tell whether the instances of `clone` replace this removed instance of it.

        A named instance is not replaced by other named instances.
        """
        if clone is None or self.configured or self.operation.clone != clone.name:
            return False
        return not clone.copies or ":" in self.operation.instance


def conflict_orderings(
    context: DecisionContext, actions: Collection[Action]
) -> Iterator[tuple[Action, Action]]:
    """Yield starts and probes, each with a stop that must precede it."""
    candidates = list(_outdated_instances(context))
    if not candidates:
        return
    for action in actions:
        leaf = action.resource
        if leaf is None or leaf.is_collective:
            continue
        # A probe could detect the other resource and mistake it for its own.
        if not action.is_probe and action.task not in _ACTIVATING:
            continue
        resolved = context.resolved(leaf, action.node)
        if resolved is None:
            continue
        successor = replace(context.primitives[base_name(leaf)], params=resolved.params)
        is_bound = (
            action.task == "monitor" or context.loss_policies[successor.name] is None
        )
        for outdated in candidates:
            if is_bound and outdated.node is not action.node:
                continue
            if base_name(outdated.leaf) != successor.name and (
                outdated.conflicts_with(successor)
                or outdated.is_replaced_in(context.clones.get(successor.name))
            ):
                yield action, stop_action(context, outdated.leaf, outdated.node)


def outdated_primitives(context: DecisionContext) -> frozenset[ResourceName]:
    """Return the primitives that run with other parameters than they should have."""
    return frozenset(base_name(each.leaf) for each in _outdated_instances(context))


def _outdated_instances(context: DecisionContext) -> Iterator[_OutdatedInstance]:
    for leaf in leaves(context.world):
        for node in leaf.active:
            history = context.history(leaf, node)
            operation = recorded_operation(history) if history is not None else None
            if history is None or operation is None:
                continue
            # A rule can give it other parameters on the node that it moves to.
            target = leaf.assigned_node or node
            configured = context.resolved(leaf, target)
            if configured and any(
                _is_as_configured(context, leaf, target, each, configured)
                for each in (operation, *_confirming_monitors(history))
            ):
                continue
            yield _OutdatedInstance(
                leaf=leaf, node=node, operation=operation, configured=configured
            )


def _is_as_configured(
    context: DecisionContext,
    leaf: Resource,
    node: Node,
    operation: Operation,
    configured: Primitive,
) -> bool:
    """Tell whether `operation` has the agent and parameters that it would get now."""
    task, interval = operation.operation, milliseconds(operation.interval)
    own = resolve_operation(context.world, leaf, node, task, interval).params
    is_same_agent = operation.agent == str(configured.agent)
    return is_same_agent and operation.params == {**configured.params, **own}


def _confirming_monitors(history: NodeHistory) -> Iterator[Operation]:
    """Yield the recurring monitors that found the resource running.

    A resource that a probe found is not restarted when its parameters change.
    """
    for key, operation in history.recurring.items():
        seen = history.monitors.get(key)
        expected = (operation.operation_id, operation.expected)
        if seen is not None and (seen.operation_id, seen.code) == expected:
            yield operation


def stop_action(context: DecisionContext, leaf: Resource, node: Node) -> Action:
    """Return the stop of an active instance, or an unrunnable placeholder.

    There is no real stop if the resource is unmanaged, or if its stop failed and the
    node cannot be fenced.
    """
    for action in leaf.actions:
        is_its = action.task == "stop" and action.node is node
        if is_its and (not action.pseudo or context.needs_fencing(node)):
            return action
    return Action(
        number=0, resource=leaf, key=f"{leaf.id}_stop_0", task="stop", node=node
    )


def _unique_values(
    successor: Primitive, agent: str, params: Mapping[str, str]
) -> list[object]:
    """Return the values of the parameters that `successor` declares unique.

    If it declares none, the agent and all parameters are compared. The agent's name
    stands for a group of parameters that are all unset. A link-local address is
    compared with its interface, and also without, because `nic` may be unset.
    """
    if not successor.unique:
        return [(agent, dict(params))]
    values = (
        tuple(each.get(name) for name in group)
        for each in (params, with_scoped_address(params))
        for group in successor.unique
    )
    return [each if any(each) else agent for each in values]
