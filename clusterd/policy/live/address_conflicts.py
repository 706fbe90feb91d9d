"""Order a start after the stop of another resource that has the same address.

The scheduler identifies resources by name. It sees no connection between the old and
new name of a renamed resource, between resources that exchange a unique parameter such
as an address, or between a clone's anonymous and named instances.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from clusterd.model.resource import Clone, Primitive
from clusterd.model.status import NodeHistory, Operation
from clusterd.policy.live.cib_history import recorded_operation
from clusterd.policy.live.context import DecisionContext, base_name, leaves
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
        successor = context.primitives.get(base_name(leaf))
        if successor is None:
            continue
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
                yield action, _stop(context, outdated)


def is_as_configured(operation: Operation, primitive: Primitive) -> bool:
    """Tell whether `operation` used the currently configured agent and parameters."""
    spec = primitive.operation(operation.operation)
    params = {**primitive.params, **spec.params} if spec else primitive.params
    return operation.params == params and operation.agent == str(primitive.agent)


def _outdated_instances(context: DecisionContext) -> Iterator[_OutdatedInstance]:
    for leaf in leaves(context.world):
        configured = context.primitives.get(base_name(leaf))
        for node in leaf.active:
            history = context.history(leaf, node)
            operation = recorded_operation(history) if history is not None else None
            if history is None or operation is None:
                continue
            if configured and (
                is_as_configured(operation, configured)
                or _is_confirmed_by_monitor(history, configured)
            ):
                continue
            yield _OutdatedInstance(
                leaf=leaf, node=node, operation=operation, configured=configured
            )


def _is_confirmed_by_monitor(history: NodeHistory, primitive: Primitive) -> bool:
    """Tell whether a monitor with the current parameters found it running.

    A resource that a probe found is not restarted when its parameters change.
    """
    return any(
        is_as_configured(operation, primitive)
        and (seen := history.monitors.get(key)) is not None
        and seen.operation_id == operation.operation_id
        and seen.code == operation.expected
        for key, operation in history.recurring.items()
    )


def _stop(context: DecisionContext, outdated: _OutdatedInstance) -> Action:
    """Return the stop of the conflicting instance, or an unrunnable placeholder.

    There is no real stop if the resource is unmanaged, or if its stop failed and the
    node cannot be fenced.
    """
    leaf, node = outdated.leaf, outdated.node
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
    stands for a group of parameters that are all unset.
    """
    if not successor.unique:
        return [(agent, dict(params))]
    values = (tuple(params.get(name) for name in group) for group in successor.unique)
    return [each if any(each) else agent for each in values]
