"""Put the anonymous clones under the lease that need quorum to decide a partition."""

from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.agent import RABBITMQ
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import LEASED_CLONES_FORMAT
from clusterd.model.inheritance import possible_params
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Resource, primitives_of
from clusterd.state.replicated import Replicated


def with_leases(
    new: Configuration, state: Replicated
) -> tuple[Configuration, list[ResourceName]]:
    """Set `needs_lease` of the clones; also return those that have to wait for it.

    A change restarts all instances at once, so a running clone keeps its value.
    """
    if state.format < LEASED_CLONES_FORMAT:
        return new, []
    tops: list[Resource] = []
    waiting = []
    for top in new.resources:
        if not isinstance(top, Clone):
            tops.append(top)
            continue
        wanted = value = _needs_lease(new, top)
        old = state.configuration.top_of(top.name)
        if isinstance(old, Clone) and old.needs_lease != wanted and _runs(state, old):
            value = old.needs_lease
            waiting += [top.name] if wanted else []
        tops.append(replace(top, needs_lease=value))
    return replace(new, resources=tuple(tops)), waiting


def _runs(state: Replicated, clone: Clone) -> bool:
    histories = (
        state.status.of(host.name, each.name)
        for each in primitives_of(clone)
        for host in state.hosts
    )
    return any(each is not None and may_be_active(each) for each in histories)


def _needs_lease(configuration: Configuration, clone: Clone) -> bool:
    """Tell whether both sides of a partition would accept writes, and one lose them.

    Two RabbitMQ members have no majority of their own. An operator who has set
    `partition_handling` has chosen what happens then.
    """
    return any(
        len(params.get("members", "").replace(",", " ").split()) == 2
        and params.get("partition_handling", "configured") == "configured"
        for each in primitives_of(clone)
        if each.agent == RABBITMQ
        for params in possible_params(configuration, each)
    )
