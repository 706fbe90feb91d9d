"""Describe failed resource operations, and the bans and node standbys they cause."""

from collections.abc import Iterator

from clusterd.model.reason import Reason
from clusterd.model.resource import OnFail
from clusterd.model.result import OperationResult, Outcome
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


def failure_text(result: OperationResult) -> str:
    """Return `monitor failed on n1: exit 7 (not running): no process`."""
    if result.outcome is Outcome.DONE:
        meaning = result.code.name.lower().replace("_", " ")
        what = f"exit {result.code.value} ({meaning})"
    else:
        what = result.outcome.value
    because = f": {result.reason}" if result.reason else ""
    return f"{result.operation} failed on {result.node}: {what}{because}"


def open_failures(context: DecisionContext, leaf: Resource) -> list[Reason]:
    """Describe the unresolved failures on the nodes where it is active (HIS-56)."""
    if not (leaf.failed or leaf.blocked or leaf.failures_ignored):
        return []
    return [
        Reason(text=failure_text(failure), rule="HIS-56", source=str(base_name(leaf)))
        for node, failure in _open(context, leaf)
        if node.online
    ]


def ban_text(context: DecisionContext, source: str, node: Node) -> str | None:
    """Return the failure for which the resource with id `source` banned a node."""
    resource = context.world.by_id.get(source)
    for leaf in resource.leaves() if resource is not None else ():
        # A failure of the node itself first; a fatal one bans every node.
        for place in (node, *context.world.nodes):
            failed = _last_failure(context, leaf, place)
            if failed is not None:
                return failure_text(failed)
    return None


def standby_text(context: DecisionContext, node: Node) -> str:
    """Return the failure that put a node in standby (HIS-68)."""
    for leaf in leaves(context.world):
        for place, failure in _open(context, leaf):
            if place is node and _causes_standby(context, leaf, failure):
                return f"standby because {failure_text(failure)}"
    return "standby after a failure"


def _causes_standby(
    context: DecisionContext, leaf: Resource, failure: OperationResult
) -> bool:
    primitive = context.primitives.get(base_name(leaf))
    if primitive is None:
        return False
    spec = primitive.spec_of(failure.operation, failure.interval)
    return spec is not None and spec.on_fail is OnFail.STANDBY


def _open(
    context: DecisionContext, leaf: Resource
) -> Iterator[tuple[Node, OperationResult]]:
    for node in leaf.active:
        history = context.history(leaf, node)
        if history is not None and history.failure is not None:
            yield node, history.failure


def _last_failure(
    context: DecisionContext, leaf: Resource, node: Node
) -> OperationResult | None:
    history = context.history(leaf, node)
    if history is None:
        return None
    last = history.last
    if last is not None and last.operation == "monitor" and last.is_failure:
        return last  # A failed probe is not recorded as a failure (HIS-53).
    return history.failure or history.last_failure
