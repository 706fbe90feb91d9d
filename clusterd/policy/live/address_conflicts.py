"""Who waits until another is gone, because both would have the same address.

The scheduler knows resources by name. One that got another name, or gave its address to
another resource, is to it two that have nothing to do with each other. So are the
copies of a clone before and after they get names of their own.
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
    """What runs otherwise than it is configured now, if it still is."""

    leaf: Resource
    node: Node
    operation: Operation
    """As it was started."""
    configured: Primitive | None

    def conflicts_with(self, successor: Primitive) -> bool:
        """Tell whether `heir` is to have something that this one gives up."""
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
        """Tell whether copies of `clone` come in place of what was one.

        Of those with names each has its own place, before and after.
        """
        if clone is None or self.configured or self.operation.clone != clone.name:
            return False
        return not clone.copies or ":" in self.operation.instance


def conflict_orderings(
    context: DecisionContext, actions: Collection[Action]
) -> Iterator[tuple[Action, Action]]:
    """Yield starts and probes, each with a stop that has to come before it."""
    candidates = list(_outdated_instances(context))
    if not candidates:
        return
    for action in actions:
        leaf = action.resource
        if leaf is None or leaf.is_collective or not _is_start_or_probe(action):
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
    """Tell whether what was started by `order` has what it is to have today."""
    spec = primitive.operation(operation.operation)
    params = {**primitive.params, **spec.params} if spec else primitive.params
    return operation.params == params and operation.agent == str(primitive.agent)


def _is_start_or_probe(action: Action) -> bool:
    """Tell whether it starts something, or might take another's for its own."""
    is_probe = action.task == "monitor" and not action.interval
    return is_probe or action.task in _ACTIVATING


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
    """Tell whether a monitor has found it running with what it is to have today.

    What a probe found was never started here, and is not started anew for a change.
    """
    return any(
        is_as_configured(operation, primitive)
        and (seen := history.monitors.get(key)) is not None
        and seen.operation_id == operation.operation_id
        and seen.code == operation.expected
        for key, operation in history.recurring.items()
    )


def _stop(context: DecisionContext, outdated: _OutdatedInstance) -> Action:
    """Return the stop of what is in the way; if there will be none, an impossible one.

    The cluster keeps its hands off, or it failed: then the scheduler has it done by
    fencing the node, and that may not be possible here.
    """
    leaf, node = outdated.leaf, outdated.node
    is_fenced = context.is_lost(node) or context.is_fenced_while_online(node)
    for action in leaf.actions:
        is_its = action.task == "stop" and action.node is node
        if is_its and (is_fenced or not action.pseudo):
            return action
    return Action(
        number=0, resource=leaf, key=f"{leaf.id}_stop_0", task="stop", node=node
    )


def _unique_values(
    successor: Primitive, agent: str, params: Mapping[str, str]
) -> list[object]:
    """Return what only one may have, as far as the agent of `heir` says what that is.

    Without a word of it, and where defaults are meant, the agent itself tells.
    """
    if not successor.unique:
        return [(agent, dict(params))]
    values = (tuple(params.get(name) for name in group) for group in successor.unique)
    return [each if any(each) else agent for each in values]
