"""Match the operation failures requested for a simulation to planned actions."""

from collections.abc import Iterable, Iterator

from clusterd.policy.decide import Decision
from clusterd.policy.events import OperationEvent, UnknownObjectError
from clusterd.policy.explain.describer import Describer
from clusterd.policy.output.naming import printed_id
from clusterd.policy.world.action import Action
from clusterd.policy.world.resource import Resource


def failing_actions(
    decision: Decision, describer: Describer, failures: Iterable[OperationEvent]
) -> dict[Action, int]:
    """Return the actions that `failures` name, with their exit codes.

    Raises UnknownObjectError if the plan does no such operation.
    """
    found: dict[Action, int] = {}
    operations = list(_operations(decision, describer))
    for each in failures:
        meant = [
            action
            for action, resource in operations
            if each.resource in _names(resource, describer)
            and _place(action) == (each.task, each.interval, each.node)
        ]
        if not meant:
            known = (_written(describer.name(r), a) for a, r in operations)
            name = f"{each.resource}_{each.task}_{each.interval}@{each.node}"
            raise UnknownObjectError("operation in the transition", name, known)
        found |= dict.fromkeys(meant, each.code)
    return found


def _operations(
    decision: Decision, describer: Describer
) -> Iterator[tuple[Action, Resource]]:
    """Yield the actions that call an agent, except notifications."""
    for synapse in decision.graph.synapses:
        action = synapse.action
        is_real = not action.pseudo and describer.is_carried_out(action)
        if is_real and action.resource is not None and action.task != "notify":
            yield action, action.resource


def _names(resource: Resource, describer: Describer) -> set[str]:
    return {describer.name(resource), resource.id, printed_id(resource)}


def _place(action: Action) -> tuple[str, int, str]:
    return action.task, action.interval, action.node.name if action.node else ""


def _written(name: str, action: Action) -> str:
    task, interval, node = _place(action)
    return f"{name}_{task}_{interval}@{node}"
