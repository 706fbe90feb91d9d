"""Convert the live cluster state to a CIB, the scheduler's input.

The deliberate differences from Pacemaker's defaults are applied here; the package
README lists them.
"""

from collections.abc import Iterator, Mapping, Set
from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.attribute import AttributeKind
from clusterd.model.cib import (
    Block,
    Cib,
    CibNode,
    HistoryResource,
    NodeState,
    TicketState,
)
from clusterd.model.clone_timeouts import without_deferred_timeouts
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import NodeKind
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, Primitive
from clusterd.model.result import OperationResult
from clusterd.model.status import NodeHistory
from clusterd.policy.act.probes import PROBED_ONLY
from clusterd.policy.assign.promotion import FAILED_PROMOTIONS
from clusterd.policy.live.cib_configuration import (
    constraints,
    defaults,
    node_names,
    options,
    resources,
    tags,
)
from clusterd.policy.live.cib_failures import (
    is_blocked_before_start,
    with_passing_failures,
)
from clusterd.policy.live.cib_history import (
    CHANGED,
    history_resource,
    recorded_operation,
)
from clusterd.policy.live.cib_operations import (
    configured_operations,
    operation_defaults,
)
from clusterd.policy.live.cib_rollouts import (
    with_local_parameter_errors,
    without_waiting_changes,
)
from clusterd.policy.live.fencing import (
    has_failed_over,
    may_fence,
    may_fence_for,
)
from clusterd.policy.live.holds import maintenance, settings_of, standby
from clusterd.policy.live.notation import Pair, block, blocks, boolean, score
from clusterd.policy.live.promotions import failed_promotions_on
from clusterd.policy.live.remote_members import (
    RemoteMembers,
    is_trusted,
    remote_members,
)

Histories = dict[NodeName, list[tuple[ResourceName, NodeHistory]]]

_ONLINE = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
_DOWN = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"}
_PRESENCE = {
    MemberState.ONLINE: _ONLINE,
    MemberState.LOST: {**_DOWN, "expected": "member"},
    MemberState.OFFLINE: _DOWN,
    MemberState.PENDING: _DOWN,
}
"""Node state attributes; a node that is down but expected must be fenced (INP-34)."""


def to_cib(state: ClusterState) -> Cib:
    """Return the CIB for `state`. Equal input gives an equal CIB."""
    state = with_passing_failures(without_deferred_timeouts(state))
    state = without_waiting_changes(with_local_parameter_errors(state))
    names = [NodeName(each) for each in node_names(state)]
    remotes = remote_members(state)
    return Cib(
        attributes={
            "have-quorum": boolean(state.has_quorum),
            "epoch": str(state.version),
            "num_updates": str(state.index),
            "execution-date": str(int(state.now_wall)),
        },
        options=options(state),
        nodes=tuple(_node(state, name, remotes) for name in names),
        resources=resources(state),
        constraints=constraints(state),
        rsc_defaults=defaults(state),
        op_defaults=operation_defaults(state.configuration, may_fence=may_fence(state)),
        tags=tags(state.configuration),
        node_states=tuple(_node_states(state, names)),
        tickets=tuple(_tickets(state)),
        is_live=True,
    )


def _tickets(state: ClusterState) -> Iterator[TicketState]:
    """Yield the granted tickets; all others count as revoked (PLC-153)."""
    for each in state.status.attributes:
        if each.kind is AttributeKind.TICKET:
            is_standby = boolean(each.value == "standby")
            yield TicketState(
                id=each.name, attributes={"granted": "true", "standby": is_standby}
            )


def _node(state: ClusterState, name: NodeName, remotes: RemoteMembers) -> CibNode:
    settings = settings_of(state, name)
    own = settings.attributes if settings is not None else {}
    switches: list[Pair] = []
    if standby(state, name) is not None:
        switches.append(("standby", "true"))
    if maintenance(state, name) is not None:
        switches.append(("maintenance", "true"))
    if name in remotes.selected:
        switches.append(("#kind", NodeKind.REMOTE.value))
        switches.append((PROBED_ONLY, " ".join(remotes.probed_on(state, name))))
    for clone, failures in failed_promotions_on(state, name).items():
        switches.append((FAILED_PROMOTIONS + clone, str(failures)))
    points = settings.score if settings is not None else None
    capacity = settings.utilization if settings is not None else {}
    set_own = _attributes(state, name, AttributeKind.PERMANENT)
    set_capacity = _attributes(state, name, AttributeKind.UTILIZATION)
    rules = settings.rules if settings is not None else ()
    return CibNode(
        id=name,
        name=name,
        score=None if points is None else score(points),
        attributes=blocks(
            f"{name}-attributes",
            [*switches, *{**own, **set_own}.items()],
            ((each.when, each.attributes) for each in rules),
        ),
        utilization=blocks(
            f"{name}-utilization",
            {**capacity, **set_capacity}.items(),
            ((each.when, each.utilization) for each in rules),
        ),
    )


def _node_states(state: ClusterState, names: list[NodeName]) -> Iterator[NodeState]:
    members = {each.name: each for each in state.members}
    primitives = {each.name: each for each in state.configuration.primitives()}
    histories = _by_node(state)
    leased = {
        name
        for name, loss_policy in lease_loss_policies(state.configuration).items()
        if loss_policy is not None and loss_policy.is_leased
    }
    for name in names:
        member = members.get(name)
        presence = _PRESENCE[member.state] if member else _DOWN
        is_remote = member is not None and member.is_remote
        kind = AttributeKind.TRANSIENT
        transient = sorted(_attributes(state, name, kind, is_remote=is_remote).items())
        yield NodeState(
            attributes={"id": name, "uname": name, **presence},
            transient=(*_failures(state, name), *block(f"{name}-status", transient)),
            resources=tuple(
                each if each.id in primitives else _with_definitions(state, each)
                for each in _history_resources(
                    state, member, histories, primitives, leased
                )
            ),
        )


def _by_node(state: ClusterState) -> Histories:
    found: Histories = {}
    for history in state.status.history.values():
        entry = (history_name(history.instance), history)
        found.setdefault(history.node, []).append(entry)
    for each in found.values():
        each.sort(key=lambda pair: pair[0])
    return found


def _history_resources(
    state: ClusterState,
    member: Member | None,
    histories: Histories,
    primitives: dict[ResourceName, Primitive],
    leased: Set[ResourceName],
) -> tuple[HistoryResource, ...]:
    """Return the operation histories of an online or lost node (HIS-2).

    Four kinds are omitted. One is a configured resource that needs a probe. A removed
    resource that never started has no known agent, and stays until a cleanup. One that
    has failed over would count as active twice, and so lose its stickiness (PLC-22).
    On a lost node, one that has never run would hold back its prerequisites.
    """
    if member is None or member.state not in (MemberState.ONLINE, MemberState.LOST):
        return ()
    return tuple(
        history_resource(
            _restart_if_lease_changed(history, is_leased=name in leased),
            primitives.get(name),
        )
        for name, history in histories.get(member.name, ())
        if (
            not history.needs_probe
            and not has_failed_over(state, name, member)
            and not (
                member.state is MemberState.LOST
                and is_blocked_before_start(state, history)
            )
            if name in primitives
            else recorded_operation(history) is not None
        )
    )


def _with_definitions(state: ClusterState, entry: HistoryResource) -> HistoryResource:
    """Give a removed resource its stop, which fails as that of a configured one."""
    name = history_name(InstanceName(entry.id))
    specs = next((e.operations for e in state.status.removed if e.name == name), ())
    fences = may_fence(state) and may_fence_for(state, name)
    definitions = configured_operations(name, specs, may_fence=fences)
    return replace(entry, definitions=definitions)


def _restart_if_lease_changed(history: NodeHistory, *, is_leased: bool) -> NodeHistory:
    """Force a restart if the resource's need for a lease changed since its start.

    Its node would otherwise keep applying the old setting.
    """
    started = history.started
    if started is None or started.exclusive is is_leased:
        return history
    return replace(
        history, last=_outdated(history.last), last_start=_outdated(history.last_start)
    )


def _outdated(result: OperationResult | None) -> OperationResult | None:
    return None if result is None else replace(result, digest=CHANGED)


def _failures(state: ClusterState, node: NodeName) -> tuple[Block, ...]:
    """Return the fail count attributes, summed over all operations (HIS-85)."""
    pairs: list[Pair] = []
    for count in state.status.fail_counts_on(node):
        if count.count:
            name = f"{history_name(count.instance)}#all_0"
            pairs.append((f"fail-count-{name}", score(count.count)))
            pairs.append((f"last-failure-{name}", str(int(count.last_wall))))
    return block(f"{node}-failures", sorted(pairs))


def _attributes(
    state: ClusterState, node: NodeName, kind: AttributeKind, *, is_remote: bool = False
) -> dict[str, str]:
    known = {
        each.name: each.value
        for each in state.status.attributes_on(node)
        if each.kind is kind and each.value is not None
        if not is_remote or is_trusted(state, each)
    }
    return {**dict(_instance_promotion_scores(state, node, known)), **known}


def _instance_promotion_scores(
    state: ClusterState, node: NodeName, known: Mapping[str, str]
) -> Iterator[Pair]:
    """Give the named instances on `node` the node's shared promotion score."""
    for top in state.configuration.resources:
        if not isinstance(top, Clone) or not top.copies:
            continue
        shared = known.get(f"master-{top.child.name}")
        if shared is None:
            continue
        for each in top.copies:
            history = state.status.of(node, each.name)
            if history is not None and may_be_active(history):
                yield f"master-{each.name}", shared
