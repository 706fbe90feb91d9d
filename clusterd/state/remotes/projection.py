"""Project the replicated state to the view of one remote member.

A view is a `Replicated` with only what the member needs to run its resources. It is
built from an empty state, so a new field stays hidden until it is added here.

The guard's rules are computed from the view and the coordinator's wait from the whole
state. Both must agree, so the view keeps every setting that `held_resources` reads.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import TypeVar

from clusterd.model.activity import may_be_active
from clusterd.model.configuration import Configuration, NodeSettings
from clusterd.model.constraint import Location, Order
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import ConstraintName, NodeName, ResourceName, history_name
from clusterd.model.remote_placement import resources_on
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Primitive,
    Resource,
    Ruled,
    primitives_of,
)
from clusterd.model.secrets import secret_references
from clusterd.model.status import Hold, HoldKind, NodeHistory, Status, history_key
from clusterd.model.stop_plan import stop_order
from clusterd.state.files import file_needs, users_of
from clusterd.state.replicated import Replicated

_Names = frozenset[ResourceName]
_Part = TypeVar("_Part", bound=Resource)


def project(state: Replicated, node: NodeName, member_id: int) -> Replicated:
    """Return the view of a remote member; that of a removed one has only the voters."""
    view = Replicated(
        index=state.index,
        term=state.term,
        cluster=state.cluster,
        format=state.format,
        resets_by_default=state.resets_by_default,
        destroyed_by=state.destroyed_by,
        members=visible_voters(state.members),
    )
    member = state.member(node)
    if member is None or not member.is_remote or member.raft_id != member_id:
        return view
    status = state.status
    histories = status.histories_on(node)
    configuration = _configuration(state, node, histories)
    own = Status(
        history={history_key(node, history_name(e.instance)): e for e in histories},
        fail_counts=status.fail_counts_on(node),
        holds=tuple(e for e in status.holds if _concerns(e, node, configuration)),
        attributes=status.attributes_on(node),
        rejoins=tuple(each for each in status.rejoins if each.node == node),
    )
    view = replace(
        view, members=(*view.members, member), configuration=configuration, status=own
    )
    if state.secrets:
        known = (name for name in secrets_of(view) if name in state.secrets)
        view = replace(view, secrets={name: state.secrets[name] for name in known})
    if not state.files:
        return view
    # Views are sent often, so the member requests the contents separately.
    needs = file_needs(view)
    files = (each for each in state.files if users_of(each, needs))
    return replace(view, files=tuple(each.without_content() for each in files))


def secrets_of(view: Replicated) -> tuple[str, ...]:
    """Return the names of the secrets that the parameters in a view refer to."""
    names = {name for each in _parameters(view) for name in secret_references(each)}
    return tuple(sorted(names))


@IdentityCache
def visible_voters(members: tuple[Member, ...]) -> tuple[Member, ...]:
    """Return the voters as a view lists them.

    Their state is left out: the loss of a voter must not change a thousand views.
    """
    return tuple(
        Member(
            name=each.name,
            raft_id=each.raft_id,
            address=each.address,
            state=MemberState.ONLINE,
            is_witness=each.is_witness,
        )
        for each in members
        # After an override, the one with a suspended vote is the only voter.
        if (each.has_vote or each.is_vote_suspended) and not each.is_remote
    )


def _concerns(hold: Hold, node: NodeName, configuration: Configuration) -> bool:
    if hold.node != node and (hold.node, hold.kind) != (None, HoldKind.MAINTENANCE):
        return False
    is_known = hold.resource is None or configuration.top_of(hold.resource) is not None
    return is_known and hold.constraint is None


def _configuration(
    state: Replicated, node: NodeName, histories: list[NodeHistory]
) -> Configuration:
    """Return the resources that may run on `node` or still do, and its own settings."""
    whole = state.configuration
    eligible = resources_on(whole, state.status, node)
    tops = (
        whole.top_of(history_name(each.instance))
        for each in histories
        if may_be_active(each)
    )
    leftover = frozenset(top.name for top in tops if top is not None) - eligible
    known = _shared_parts(whole)
    if (eligible, leftover) not in known:
        known[eligible, leftover] = _shared_part(whole, eligible, leftover)
    shared = known[eligible, leftover]
    # These make `remote_placement` give the same answers for the view.
    locations = (
        Location(
            name=ConstraintName(f"{name}-on-{node}"), resource=name, node=node, score=0
        )
        for name in sorted(eligible)
    )
    settings = _settings_by_node(whole).get(node)
    return replace(
        shared,
        nodes=() if settings is None else (settings,),
        constraints=(*shared.constraints, *locations),
    )


@IdentityCache
def _shared_parts(_: Configuration) -> dict[tuple[_Names, _Names], Configuration]:
    """Return the memo of `_shared_part`; most remote members run the same resources."""
    return {}


@IdentityCache
def _settings_by_node(configuration: Configuration) -> Mapping[NodeName, NodeSettings]:
    return {each.name: each for each in configuration.nodes}


def _shared_part(
    whole: Configuration, eligible: _Names, leftover: _Names
) -> Configuration:
    resources = tuple(
        _redact(each, keeps_params=each.name in eligible)
        for each in whole.resources
        if each.name in eligible or each.name in leftover
    )
    names = [each.name for top in resources for each in primitives_of(top)]
    # The guard stops in this order, which may result from resources that are hidden.
    orders = tuple(
        Order(name=ConstraintName(f"{first}-then-{then}"), first=first, then=then)
        for then, first in stop_order(whole, names)
    )
    return Configuration(
        cluster_name=whole.cluster_name,
        properties=replace(whole.properties, extra={}, rules=()),
        resource_defaults=whole.resource_defaults,
        resource_default_rules=_option_rules(whole.resource_default_rules),
        operation_defaults=whole.operation_defaults,
        resources=resources,
        constraints=orders,
    )


def _redact(resource: _Part, *, keeps_params: bool) -> _Part:
    """Remove the parameters that rules set, which may be those of other nodes.

    Each operation carries the parameters that apply to this node.
    """
    parts: dict[str, object] = {
        "params": resource.params if keeps_params else {},
        "rules": _option_rules(resource.rules),
    }
    match resource:
        case Primitive(operations=operations):
            parts["operations"] = tuple(
                replace(
                    each,
                    params=each.params if keeps_params else {},
                    rules=_option_rules(each.rules),
                )
                for each in operations
            )
        case Group(members=members):
            parts["members"] = tuple(
                _redact(each, keeps_params=keeps_params) for each in members
            )
        case Clone(child=child, copies=copies):
            parts["child"] = _redact(child, keeps_params=keeps_params)
            parts["copies"] = tuple(
                _redact(each, keeps_params=keeps_params) for each in copies
            )
        case Bundle(child=primitive):
            parts["child"] = primitive and _redact(primitive, keeps_params=keeps_params)
    return replace(resource, **parts)  # type: ignore[arg-type]


def _option_rules(rules: tuple[Ruled, ...]) -> tuple[Ruled, ...]:
    return tuple(Ruled(when=each.when, meta=each.meta) for each in rules if each.meta)


def _parameters(view: Replicated) -> Iterator[Mapping[str, str]]:
    for top in view.configuration.resources:
        yield top.params
        if isinstance(top, Clone) and not top.copies:
            yield top.child.params
        for primitive in primitives_of(top):
            yield primitive.params
            yield from (each.params for each in primitive.operations)
    yield from (e.operation.params for e in view.status.rejoins if e.operation)
    for history in view.status.history.values():
        started = () if history.started is None else (history.started,)
        for each in (*started, *history.pending, *history.recurring.values()):
            yield each.params
