"""The parameters, operations and latest results that a resource's page shows."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from clusterd.model.cluster import ClusterState
from clusterd.model.resource import OperationSpec, Primitive
from clusterd.model.result import OperationResult, Outcome
from clusterd.model.secrets import HIDDEN, is_secret, secret_references
from clusterd.model.status import NodeHistory

RESULTS_MAX = 20


@dataclass(frozen=True, slots=True)
class PrimitiveSettings:
    """How a primitive is configured; secrets are masked."""

    name: str
    params: dict[str, str]
    operations: tuple[OperationSpec, ...]
    has_rules: bool


@dataclass(frozen=True, slots=True)
class ResourceDetails:
    """The primitives of a resource, and their results: failures first, newest first."""

    primitives: list[PrimitiveSettings]
    results: list[OperationResult]
    omitted: int


def resource_details(state: ClusterState, names: Collection[str]) -> ResourceDetails:
    """Describe the primitives among `names`."""
    primitives = [e for e in state.configuration.primitives() if e.name in names]
    results = {
        (result.node, result.operation_id, result.finished_wall): result
        for history in state.status.history.values()
        if history.instance.partition(":")[0] in names
        for result in _results(history)
    }
    ordered = sorted(
        results.values(), key=lambda e: (not e.is_failure, -e.finished_wall)
    )
    return ResourceDetails(
        primitives=[_settings(each) for each in primitives],
        results=ordered[:RESULTS_MAX],
        omitted=len(ordered[RESULTS_MAX:]),
    )


def _settings(primitive: Primitive) -> PrimitiveSettings:
    def shown(name: str, value: str) -> str:
        is_reference = any(secret_references({name: value}))
        is_hidden = is_secret(name, value, primitive.private) and not is_reference
        return HIDDEN if is_hidden else value

    return PrimitiveSettings(
        name=primitive.name,
        params={name: shown(name, value) for name, value in primitive.params.items()},
        operations=primitive.operations,
        has_rules=bool(primitive.rules),
    )


def _results(history: NodeHistory) -> Iterator[OperationResult]:
    """Yield the stored results, except a probe that found nothing running."""
    for each in (history.last_failure, history.last, *history.monitors.values()):
        if each is None or each.outcome is Outcome.PENDING:
            continue
        if not each.is_probe or each.is_failure or history.last_start is not None:
            yield each
