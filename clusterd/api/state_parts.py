"""Send the part of the state that `explain` and `simulate` need, in small pieces.

Encoding the state of a large cluster at once would delay the daemon's heartbeats.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TypeVar, cast

from clusterd.api.protocol import Json
from clusterd.model.configuration import Configuration
from clusterd.model.status import Status
from clusterd.state.replicated import Replicated
from clusterd.wire.codec import to_data

T = TypeVar("T")

ITEMS_PER_PART = 100


def scheduler_state(state: Replicated) -> Replicated:
    """Return the state without credentials, files and configuration texts."""
    return Replicated(
        index=state.index,
        cluster=state.cluster,
        coordinator=state.coordinator,
        term=state.term,
        configuration=state.configuration,
        versions=tuple(replace(each, text="") for each in state.versions[-1:]),
        members=state.members,
        status=state.status,
        history=state.history,
        fencings=state.fencings,
        format=state.format,
        is_upgraded=state.is_upgraded,
        resets_by_default=state.resets_by_default,
        balancers=state.balancers,
        timing=state.timing,
    )


def split_state(state: Replicated) -> Iterator[Json]:
    """Yield encoded parts, from which `join_state` rebuilds the encoded state."""
    for part in _parts(state):
        yield cast("Json", to_data(part, Replicated))


def join_state(parts: Iterable[Json]) -> Json:
    """Merge the parts: objects are united, and lists are concatenated."""
    whole: Json = {}
    for part in parts:
        whole = _merge(whole, part)
    return whole


def _parts(state: Replicated) -> Iterator[Replicated]:
    status, configuration = state.status, state.configuration
    yield replace(
        state,
        members=(),
        history=(),
        status=replace(status, history={}, attributes=()),
        configuration=replace(configuration, resources=(), constraints=()),
    )
    for members in _batches(state.members):
        yield Replicated(members=members)
    for entries in _batches(state.history):
        yield Replicated(history=entries)
    for histories in _batches(tuple(status.history.items())):
        yield Replicated(status=Status(history=dict(histories)))
    for attributes in _batches(status.attributes):
        yield Replicated(status=Status(attributes=attributes))
    for resources in _batches(configuration.resources):
        yield Replicated(configuration=Configuration(resources=resources))
    for constraints in _batches(configuration.constraints):
        yield Replicated(configuration=Configuration(constraints=constraints))


def _batches(items: Sequence[T]) -> Iterator[tuple[T, ...]]:
    for start in range(0, len(items), ITEMS_PER_PART):
        yield tuple(items[start : start + ITEMS_PER_PART])


def _merge(whole: Json, part: Json) -> Json:
    if isinstance(whole, dict) and isinstance(part, dict):
        for key, value in part.items():
            whole[key] = _merge(whole.get(key), value)
        return whole
    if isinstance(whole, list) and isinstance(part, list):
        return whole + part
    return part
