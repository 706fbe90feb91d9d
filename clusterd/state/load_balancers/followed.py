"""Find the nodes that run a load balancer's backend, HAProxy and VIP resources.

The load balancer "follows" these resources: it tracks their instances as they start,
stop and move.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from clusterd.model.balancer_state import BalancerState, ServingInstance
from clusterd.model.clone_timeouts import is_clone_timeout
from clusterd.model.configuration import Configuration
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.proxy import ServerMode
from clusterd.model.resource import Clone, Role, primitives_of
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import NodeHistory
from clusterd.state.activity import is_promoted
from clusterd.state.hosts import hosts_of
from clusterd.state.replicated import Replicated

DRAINED_ACTIONS = frozenset({"stop", "demote", "migrate_to"})
"""The operations before which a member is drained."""
_RUNNING = frozenset(
    {ExitCode.SUCCESS, ExitCode.PROMOTED, ExitCode.DEGRADED, ExitCode.PROMOTED_DEGRADED}
)
_CONTAINER = "ocf:clusterd:Container"


@dataclass(frozen=True, slots=True, kw_only=True)
class Followed:
    """A resource whose instances a load balancer tracks."""

    resource: ResourceName
    role: Role | None
    primitives: tuple[ResourceName, ...]
    has_replicas: bool
    """Each of `primitives` serves alone. Otherwise all of them are needed."""
    is_member: bool
    """A pool follows it. Otherwise it is only the proxy or an address."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BalancerIndex:
    """A load balancer with the lookups that are needed for every log entry."""

    balancer: LoadBalancer
    followed: tuple[Followed, ...]
    by_primitive: Mapping[ResourceName, tuple[Followed, ...]]
    attributes: tuple[str, ...]
    """The node attributes that hold member addresses."""


@IdentityCache
def indexes_of(configuration: Configuration) -> Mapping[ResourceName, BalancerIndex]:
    """Return the index of each load balancer, by name."""
    return {e.name: _index(configuration, e) for e in configuration.load_balancers}


def _index(configuration: Configuration, balancer: LoadBalancer) -> BalancerIndex:
    members = [each for pool in balancer.pools for each in pool.members]
    wanted: dict[tuple[ResourceName, Role | None], bool] = {
        (name, None): False
        for name in (balancer.proxy, *(each.resource for each in balancer.addresses))
    }
    for member in members:
        if member.resource is not None:
            wanted[member.resource, member.role] = True
    followed: list[Followed] = []
    by_primitive: dict[ResourceName, tuple[Followed, ...]] = {}
    for (name, role), is_member in wanted.items():
        top = configuration.top_of(name)
        parts = [] if top is None else [each.name for each in primitives_of(top)]
        entry = Followed(
            resource=name,
            role=role,
            primitives=(name,) if name in parts else tuple(parts),
            has_replicas=isinstance(top, Clone) and bool(top.copies),
            is_member=is_member,
        )
        followed.append(entry)
        for primitive in entry.primitives:
            by_primitive[primitive] = (*by_primitive.get(primitive, ()), entry)
    return BalancerIndex(
        balancer=balancer,
        followed=tuple(followed),
        by_primitive=by_primitive,
        attributes=tuple(sorted({e.node_attribute for e in members} - {""})),
    )


def instance_key(node: NodeName, resource: ResourceName, role: Role | None) -> str:
    """Return the key of `BalancerState.instances`."""
    return f"{node}/{resource}" if role is None else f"{node}/{resource}/{role.value}"


def running_proxy(
    balancer: LoadBalancer, known: BalancerState, node: NodeName
) -> ServingInstance | None:
    """Return the proxy on `node`, unless it is stopped, stopping or failed."""
    instance = known.instances.get(instance_key(node, balancer.proxy, None))
    return None if instance is None or instance.is_draining else instance


def proxy_nodes(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> list[NodeName]:
    """Return the nodes with a running proxy."""
    members = state.full_members
    return [e.name for e in members if running_proxy(balancer, known, e.name)]


def address_holder(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> NodeName | None:
    """Return the node that holds the first of the addresses that are running."""
    for address in balancer.addresses:
        for member in hosts_of(state, address.resource):
            if instance_key(member.name, address.resource, None) in known.instances:
                return member.name
    return None


def observe(
    state: Replicated,
    followed: Followed,
    member: Member,
    old: ServingInstance | None,
    wall: float,
) -> ServingInstance | None:
    """Return the instance on `member` as the state shows it now; None if it is off."""
    if member.state is not MemberState.ONLINE:
        return None
    histories = [state.status.of(member.name, each) for each in followed.primitives]
    modes = [
        _mode(state.configuration, each, followed.role, was_serving=old is not None)
        for each in histories
    ]
    serving = [
        history
        for history, mode in zip(histories, modes, strict=True)
        if history is not None and mode is not ServerMode.OFF
    ]
    if not serving or (len(serving) < len(modes) and not followed.has_replicas):
        return None
    is_draining = ServerMode.DRAIN in modes
    address = next(_own_addresses(serving), "")
    if old is not None and (old.is_draining, old.address) == (is_draining, address):
        return old
    return ServingInstance(
        since=state.index,
        is_draining=is_draining,
        draining_wall=wall if is_draining else 0.0,
        address=address,
    )


def _own_addresses(histories: list[NodeHistory]) -> Iterator[str]:
    for history in histories:
        started = history.started
        if started is not None and started.agent == _CONTAINER:
            yield started.params.get("ip", "")


def _mode(
    configuration: Configuration,
    history: NodeHistory | None,
    role: Role | None,
    *,
    was_serving: bool,
) -> ServerMode:
    """Return the mode of one primitive on an online node."""
    if history is None:
        return ServerMode.OFF
    pending = {each.operation for each in history.pending}
    if not pending.isdisjoint(DRAINED_ACTIONS):
        is_planned = was_serving and history.failure is None
        return ServerMode.DRAIN if is_planned else ServerMode.OFF
    if _is_inconclusive(configuration, history):
        return ServerMode.READY if was_serving else ServerMode.OFF
    if not is_healthy(history):
        return ServerMode.OFF
    if role is Role.PROMOTED and not is_promoted(history):
        return ServerMode.OFF
    if role is Role.UNPROMOTED and is_promoted(history):
        return ServerMode.OFF
    if role is Role.UNPROMOTED and "promote" in pending:
        return ServerMode.DRAIN
    return ServerMode.READY


def is_healthy(history: NodeHistory | None) -> bool:
    """Tell whether the last results say that the primitive runs and has not failed."""
    if history is None or history.last is None or history.failure is not None:
        return False
    last = history.last
    return last.operation not in ("stop", "migrate_to") and last.code in _RUNNING


def _is_inconclusive(configuration: Configuration, history: NodeHistory) -> bool:
    """Tell whether the history is no reason to take a serving member out.

    That is so while it is probed again after a runner restart, when a monitor's result
    was lost, and while the cluster keeps a slow clone instance running.
    """
    failure = history.failure
    if failure is None:
        return history.last is None and history.started is not None
    is_lost = failure.operation == "monitor" and failure.outcome is Outcome.LOST
    return is_lost or is_clone_timeout(configuration, failure)
