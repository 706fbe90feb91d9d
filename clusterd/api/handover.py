"""Refuse to take the promoted role from a primary that has no successor.

This applies to the clones whose agent keeps a replication record. The record already
rules out a promotion that would lose commits, so such a change would leave no primary.
"""

from collections.abc import Collection, Iterator

from clusterd.api.errors import not_safe
from clusterd.model.data_loss import data_refusals, staying_instances
from clusterd.model.names import NodeName
from clusterd.model.resource import Clone, names_within
from clusterd.state.activity import promoted_nodes
from clusterd.state.name_lists import abbreviate, with_node
from clusterd.state.promotions import active_instances
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_standby, is_managed, wants_promotion
from clusterd.views.promotion import outdated_hint, promotion_obstacles


def lagging_replicas(state: Replicated, clone: Clone) -> set[NodeName]:
    """Return the running replicas that a healthy primary does not record as current."""
    record = state.status.replication_of(clone.name)
    staying = staying_instances(state, clone)
    if record is None or record.primary not in staying:
        return set()
    if record.primary not in promoted_nodes(clone, state):
        return set()
    current = set(record.synchronous).intersection(record.connected)
    return staying - {record.primary} - current.difference(record.outdated)


def handover_obstacle(
    state: Replicated, clone: Clone, leaving: Collection[NodeName]
) -> tuple[str, str] | None:
    """Say why no instance outside `leaving` can succeed the primary, and what helps."""
    others = staying_instances(state, clone).difference(leaving)
    if not others or not others <= lagging_replicas(state, clone):
        return None
    (primary, *_), names = promoted_nodes(clone, state), sorted(others)
    text = (
        f"{clone.name} would have no primary: {abbreviate(names)} may lack changes that"
        f" were made on {primary}"
    )
    move = with_node(f"clusterctl move {clone.name} NODE --override outdated", names)
    return text, f"wait until a replica has caught up, or lose those changes: {move}"


def handover_obstacles(
    state: Replicated, leaving: Collection[NodeName]
) -> Iterator[tuple[str, str]]:
    """Yield the `handover_obstacle` of each managed clone that has one."""
    for clone in _recorded_clones(state):
        if obstacle := handover_obstacle(state, clone, leaving):
            yield obstacle


def require_successors(state: Replicated, since: int) -> None:
    """Raise RequestRefusedError if a demotion since that index has left no primary.

    The replicas can fall behind after the command was accepted.
    """
    for clone in _recorded_clones(state):
        running, last = (
            active_instances(state, clone),
            state.status.promotion_of(clone.name),
        )
        if last is None or not running or promoted_nodes(clone, state):
            continue
        is_refused = len(data_refusals(state, clone, running)) == len(running)
        if is_refused and _was_demoted(state, clone, since):
            cause = promotion_obstacles(state, clone, running)
            hint = outdated_hint(state, clone)
            if in_standby(last.node, state):
                hint = f"run `clusterctl online {last.node}` to {hint}"
            raise not_safe(f"{clone.name} has no primary: {cause}", hint)


def _was_demoted(state: Replicated, clone: Clone, since: int) -> bool:
    names = names_within(clone)
    return any(
        each.index >= since and each.resource.partition(":")[0] in names
        for each in state.history
        if each.kind == "demoted"
    )


def _recorded_clones(state: Replicated) -> Iterator[Clone]:
    """Yield the clones with a replication record for which the cluster promotes."""
    for record in state.status.replications:
        clone = state.configuration.top_of(record.clone)
        if (
            isinstance(clone, Clone)
            and is_managed(clone, clone.child.name, state)
            and wants_promotion(clone, state)
        ):
            yield clone
