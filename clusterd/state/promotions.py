"""Record which instance of a clone was promoted last, and which ones are outdated.

A former primary lacks what its successor has acknowledged, and its agent cannot know
that: its data and its promotion score are from the time when it was the primary.
"""

from dataclasses import replace

from clusterd.model.activity import may_be_promoted
from clusterd.model.at_most_once import is_only_processes
from clusterd.model.attribute import NodeAttribute
from clusterd.model.backoff import ON_FAIL_WITHOUT_KILL, configured_on_fail
from clusterd.model.configuration import Configuration
from clusterd.model.data_loss import track_replicas
from clusterd.model.exclusive import release_in_force
from clusterd.model.format_changes import OBSERVED_STOPS_FORMAT, REJOIN_FORMAT
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.promotion import (
    Promotion,
    has_one_primary,
    promotion_score,
    score_attributes,
)
from clusterd.model.resource import Clone, Release, primitives_of
from clusterd.model.result import ExitCode
from clusterd.model.status import NodeHistory
from clusterd.state.activity import instance_primitives, is_active, is_promoted
from clusterd.state.formats import FORMAT_3
from clusterd.state.hosts import hosts_of
from clusterd.state.rejoins import release
from clusterd.state.replicated import Replicated

_RUNNING_PROMOTED = (ExitCode.PROMOTED, ExitCode.PROMOTED_DEGRADED)
_Instance = list[NodeHistory]
"""The histories of the primitives of one active instance."""


def track_promotions(state: Replicated) -> Replicated:
    """Bring `Status.promotions` up to date with the results and the configuration."""
    if state.format < FORMAT_3:
        return state
    clones = _tracked(state.configuration)
    found = (track_replicas(state, each, _updated(state, each)) for each in clones)
    return _with_promotions(state, tuple(filter(None, found)))


def accept_outdated(
    state: Replicated, clone: ResourceName, node: NodeName | None
) -> Replicated:
    """Let the scheduler promote a former primary, as an operator has requested."""
    hosts = hosts_of(state, clone) if state.format >= REJOIN_FORMAT else ()
    promotions = tuple(
        replace(
            each,
            outdated=tuple(e for e in each.outdated if e != node),
            overridden=tuple(e.name for e in hosts if e.name != node),
        )
        if each.clone == clone
        else each
        for each in state.status.promotions
    )
    return release(_with_promotions(state, promotions), clone, node)


def active_instances(state: Replicated, clone: Clone) -> dict[NodeName, _Instance]:
    """Return the instances that are known to be active on online nodes."""
    status = state.status
    found = {}
    for node in sorted(
        {n for e in primitives_of(clone) for n in status.nodes_with(e.name)}
    ):
        member = state.member(node)
        parts = [status.of(node, e) for e in instance_primitives(node, clone, state)]
        is_online = member is not None and member.state is MemberState.ONLINE
        if is_online and parts and all(map(is_active, parts)):
            found[node] = [each for each in parts if each is not None]
    return found


@IdentityCache
def _tracked(configuration: Configuration) -> list[Clone]:
    clones = (each for each in configuration.resources if isinstance(each, Clone))
    return list(filter(has_one_primary, clones))


def _with_promotions(state: Replicated, new: tuple[Promotion, ...]) -> Replicated:
    if new == state.status.promotions:
        return state
    return replace(state, status=replace(state.status, promotions=new))


def _updated(state: Replicated, clone: Clone) -> Promotion | None:
    last = state.status.promotion_of(clone.name)
    instances = active_instances(state, clone)
    # An outdated instance that a probe finds promoted is no successor: it is demoted.
    primaries = [
        node
        for node, parts in instances.items()
        if all(map(is_promoted, parts)) and not (last and node in last.outdated)
    ]
    if last is not None and (last.outdated or last.still_promoted):
        found = (e for e in last.outdated if _is_still_promoted(state, clone, last, e))
        last = replace(last, still_promoted=tuple(found))
    if not primaries:
        return last and _with_class(state, clone, _with_crash(state, clone, last))
    if last is None or last.node not in primaries:
        overridden = () if last is None else last.overridden
        last = Promotion(
            clone=clone.name,
            node=primaries[0],
            outdated=() if last is None else (*last.outdated, last.node),
            scores=_higher_scores(state, clone, primaries[0]),
            still_promoted=() if last is None else last.still_promoted,
            ends_by_kill=last is not None and last.ends_by_kill,
            overridden=tuple(each for each in overridden if each != primaries[0]),
        )
    last = _with_class(state, clone, last)
    if not _is_healthy(primary := instances[last.node]):
        return _with_crash(state, clone, last)
    if state.format < OBSERVED_STOPS_FORMAT:
        ends = all(_ends_by_kill(state.configuration, each) for each in primary)
        last = replace(last, ends_by_kill=ends)
    return replace(
        last,
        outdated=tuple(
            e
            for e in last.outdated
            if not (e in instances and _is_replica(instances[e]))
        ),
        has_crashed=False,
    )


def _with_crash(state: Replicated, clone: Clone, last: Promotion) -> Promotion:
    """Record what the agent says of the last primary; a stop would replace it."""
    found = (state.status.of(last.node, each.name) for each in primitives_of(clone))
    histories = list(filter(None, found))
    results = [e.failure or e.last for e in histories]
    codes = {e.code for e in results if e and e.operation == "monitor"}
    if ExitCode.PROMOTED_FAILED in codes:
        return replace(last, has_crashed=True)
    operations = {each.operation for e in histories for each in e.pending}
    if "promote" in operations or not codes.isdisjoint(_RUNNING_PROMOTED):
        return replace(last, has_crashed=False)
    return last


def _with_class(state: Replicated, clone: Clone, last: Promotion) -> Promotion:
    """Record the last primary's release class; a probe would replace its evidence."""
    if state.format < OBSERVED_STOPS_FORMAT:
        return last
    histories = (state.status.of(last.node, each.name) for each in primitives_of(clone))
    known = {is_only_processes(each) for each in histories if each is not None} - {None}
    return replace(last, ends_by_kill=all(known)) if known else last


def _ends_by_kill(configuration: Configuration, history: NodeHistory) -> bool:
    """Infer from the configuration that a failed stop kills it (log format 3)."""
    name = history_name(history.instance)
    primitive = configuration.primitive(name)
    stops = (e for e in (primitive.operations if primitive else ()) if e.name == "stop")
    release = release_in_force(configuration, name, history)
    on_fail = configured_on_fail(configuration, stops)
    return release is Release.PROCESS and on_fail.isdisjoint(ON_FAIL_WITHOUT_KILL)


def _is_still_promoted(
    state: Replicated, clone: Clone, last: Promotion, node: NodeName
) -> bool:
    """Tell whether a former primary was found running as one, and not demoted since."""
    histories = (state.status.of(node, each.name) for each in primitives_of(clone))
    return any(
        each.last.code in _RUNNING_PROMOTED
        or (node in last.still_promoted and may_be_promoted(each))
        for each in histories
        if each is not None and each.last is not None
    )


def _is_healthy(parts: _Instance) -> bool:
    return all(each.failure is None and not each.pending for each in parts)


def _is_replica(parts: _Instance) -> bool:
    return _is_healthy(parts) and not any(map(may_be_promoted, parts))


def _higher_scores(
    state: Replicated, clone: Clone, primary: NodeName
) -> tuple[NodeAttribute, ...]:
    """Return the scores above the new primary's, with its own; empty if none is."""
    status = state.status
    attributes = score_attributes(clone, status.attributes)
    scores = {
        node: promotion_score(clone, status.attributes_on(node)) or 0
        for node in {each.node for each in attributes}
    }
    higher = {node for node, score in scores.items() if score > scores.get(primary, 0)}
    return tuple(e for e in attributes if higher and e.node in (primary, *higher))
