"""Generate a scenario from a seed: nodes, timing, resources and constraints."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from itertools import pairwise

from clusterd.model.agent import AgentName
from clusterd.model.cib import Expression
from clusterd.model.configuration import Configuration, NoQuorumPolicy, Properties
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
    OrderKind,
    RuledLocation,
)
from clusterd.model.format_changes import SELF_RESET_FORMAT
from clusterd.model.load_balancer import (
    Algorithm,
    HealthCheck,
    Listener,
    LoadBalancer,
    Pool,
    PoolMember,
    VirtualAddress,
)
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.resource import (
    Clone,
    Meta,
    OnDoubt,
    OperationSpec,
    Primitive,
    Release,
    Resource,
    Role,
)
from clusterd.model.score import INFINITY
from clusterd.safety.timing import (
    DEFAULT,
    FAST,
    FASTEST,
    REMOTE,
    SLOW,
    ULTRAFAST,
    Timing,
)
from clusterd.sim.agents import ADDRESS, SERVICE, Kind
from clusterd.sim.ground_truth import promoted_role
from clusterd.sim.power_switch import SWITCH, switch
from clusterd.sim.promotable_clone import (
    DB,
    DBS,
    MONITORS,
    draw_database,
    promotion_preferences,
    with_promoted,
)
from clusterd.sim.rng import SeededRandom
from clusterd.sim.tiebreaker import StorageKind
from clusterd.state.formats import (
    FORMAT,
    FORMAT_1,
    FORMAT_2,
    FORMAT_3,
    FORMAT_4,
    FORMAT_5,
    FORMAT_6,
)


class Theme(Enum):
    """The emphasis of a seed.

    LEASES has only exclusive resources, and half of its faults target lease expiry. LOG
    has no resources, so it runs fast, and has dense faults that lose votes and entries,
    so that bugs needing several faults in a row appear.
    """

    SERVICES = "services"
    LEASES = "leases"
    LOG = "log"


class Focus(Enum):
    """A single kind of fault, repeated without overlaps, for a mutant that needs it."""

    BAD_TEARDOWN = "bad teardown"
    STUCK_DISK = "stuck disk"
    DYING_APP = "dying app"
    REMOTE_IN_MINORITY = "remote in minority"
    TIMING_CHANGE = "timing change"
    STALLED_LOG = "stalled log"
    CHANGE_AROUND_PROBE = "change around a probe"
    BLOCKED_MOVE = "blocked move"
    HUNG_PLANNER = "hung planner"
    HUNG_RUNNER = "hung runner"
    HUNG_GUARD = "hung guard"
    PAUSED_HOLDER = "paused holder"
    FALSE_STOP = "false stop"
    CRASHED_PRIMARY = "crashed primary"
    RESTARTED_PRIMARY = "primary restarted by hand"
    LAGGING_REPLICA = "lagging replica"
    LOST_SUCCESSOR = "lost successor"
    ABSENT_REPLICA = "absent replica"
    FLAPPING_REPLICA = "flapping replica"
    GAP = "network gap"
    MISTAKE = "mistake"
    CUT_OFF_GROUP = "cut-off group"
    LOST_PARTNER = "lost partner"
    UNHEARD_VOTER_CHANGE = "voter change of a node that is not heard"


STOP_TIMEOUTS = (1.0, 4.0, 8.0)
_NEEDED_CLASS = {
    Kind.ADDRESS: Release.KERNEL,
    Kind.PROCESS: Release.PROCESS,
    Kind.ROUTE: Release.STOP,
    Kind.MOUNT: Release.STOP,  # Until the node has reported evidence.
}
_SETTINGS: dict[Kind, tuple[tuple[int, Release | None], ...]] = {
    Kind.ADDRESS: ((1, None), (1, Release.KERNEL)),
    Kind.PROCESS: (
        (5, None),
        (2, Release.PROCESS),
        (2, Release.STOP),
        (1, Release.FENCE),
    ),
    Kind.ROUTE: ((6, None), (3, Release.STOP), (1, Release.FENCE)),
    Kind.MOUNT: ((3, None), (1, Release.FENCE)),
}
"""The values of `release:` that are not too optimistic for a kind, with weights."""
SLOWEST = Timing(name="slowest", heartbeat=4.0, loss=32.0, lease=48.0)
"""Not a built-in profile: timing as used for live-migrated virtual machines."""
_FASTER = {
    FASTEST: ULTRAFAST,
    FAST: ULTRAFAST,
    DEFAULT: FASTEST,
    SLOW: DEFAULT,
    SLOWEST: SLOW,
}
"""The profile with which each one alternates in seeds that change the timing."""
_ACTIVITY = {Theme.SERVICES: 100.0, Theme.LEASES: 100.0, Theme.LOG: 60.0}
"""The length of the active phase in loss timeouts."""
FENCING_ALLOWANCE = 150.0
"""Extra seconds to converge with a fence device.

A node's backoff can reach 80 s, and the agent may hang until its timeout.
"""
DRAIN_TIMEOUTS = (1.0, 3.0, 8.0)
"""A load balancer's `drain-timeout` under the `fast` timing profile."""
MIN_NODES_FOR_WITNESS = 3
"""With fewer nodes, a witness would leave a single host."""
REMOTE_SHARE = 0.2
"""The fraction of seeds with remote members, among those that can have any."""
BALANCER_SHARE = 0.6
"""The fraction of seeds with a load balancer, among those that can have one."""
LOAD, LOAD_MAX = "load", 1000
"""The attribute that a rule reads in seeds with a stream of updates, and its limit."""
VIP = ResourceName("vip")
"""The address, and the name of the load balancer that defines it in some seeds."""
HAPROXY = ResourceName("vip-haproxy")
HAPROXY_CALLS = ResourceName("vip-haproxy (sync, gate)")
"""A pseudo resource, so that these calls can misbehave while the monitor succeeds."""
PROXY = ResourceName("proxy")
PROXIES = ResourceName("proxies")
"""An ordinary clone. A load balancer's pools follow it; its own proxy is HAPROXY."""
APPS = tuple(ResourceName(f"app{number}") for number in (1, 2, 3))


@dataclass(frozen=True, slots=True, kw_only=True)
class Omissions:
    """The faults and user actions that shrinking leaves out, numbered from 1."""

    faults: frozenset[int] = frozenset()
    user_actions: frozenset[int] = frozenset()


NO_OMISSIONS = Omissions()


@dataclass(frozen=True, slots=True, kw_only=True)
class Scenario:
    """The parameters of a run that are fixed before it starts.

    `activity` is the seconds of workload and faults, and `convergence_timeout` the
    seconds allowed afterwards. `snapshot_every` and `append_bytes` are as in
    `node.settings`.
    """

    seed: int
    theme: Theme
    nodes: tuple[NodeName, ...]
    initial_members: int
    """How many nodes are in the first snapshot; the others join."""
    timing: Timing
    has_filter: bool
    activity: float
    convergence_timeout: float
    apps: tuple[ResourceName, ...]
    kinds: Mapping[ResourceName, Kind]
    """The kinds of the address and the apps; all other resources are processes."""
    snapshot_every: int
    append_bytes: int
    has_switch: bool = False
    """Whether there is a fence device."""
    has_database: bool = False
    """Whether there is a promotable clone."""
    is_synchronous: bool = False
    """Whether that clone has commits to lose, and `synchronous-replicas`."""
    has_record: bool = False
    """Whether it has commits to lose, and its agent keeps a replication record."""
    writes_alone: bool = False
    """Whether that agent lets a primary without replicas commit."""
    rejoins: bool = False
    """Whether that clone has `rejoin-command` and `rejoin-if`."""
    has_balancer: bool = False
    """Whether there is a declared load balancer, until an operator deletes it."""
    policy: NoQuorumPolicy = NoQuorumPolicy.STOP
    watchdog: int = 0
    """The watchdog timeout in seconds; 0 for none."""
    is_virtual: bool = False
    """The watchdog stops while its machine is paused."""
    has_reset_option: bool = False
    """The daemons have `--self-reset`."""
    format: int = FORMAT
    """The initial log format (`state.formats`).

    Some seeds start with the older one, until an operator finalizes the upgrade.
    """
    witness: NodeName | None = None
    """The node that only votes."""
    faster: Timing | None = None
    """The profile that an operator switches to and from; None if it never changes."""
    focus: Focus | None = None
    has_combinations: bool = False
    """Some faults stall a log, hang a helper or come with a change (`Nemesis`)."""
    has_attribute_stream: bool = False
    omitted: Omissions = NO_OMISSIONS
    remotes: tuple[NodeName, ...] = ()
    """The remote members, which are not in `nodes`."""
    tiebreaker: StorageKind | None = None
    chooses_availability: bool = False
    """The address has `on-doubt: start`, and so is not exclusive."""
    stops_without_quorum: bool = False
    """The resources have an explicit `on-doubt: stop`."""
    is_grouped: bool = False
    """The address and the apps run together, and each needs the one before it."""

    @property
    def self_reset(self) -> bool:
        """Whether the guards reset their hosts; those of an upgraded cluster do not."""
        return self.has_reset_option and self.format >= SELF_RESET_FORMAT

    @property
    def members(self) -> tuple[NodeName, ...]:
        """The full and the remote members."""
        return (*self.nodes, *self.remotes)

    @property
    def hosts(self) -> tuple[NodeName, ...]:
        """The full members that run resources."""
        return tuple(each for each in self.nodes if each != self.witness)

    @property
    def pace(self) -> float:
        """The slowdown relative to the `fast` timing profile."""
        return self.timing.loss / FAST.loss

    @property
    def exclusive(self) -> dict[ResourceName, Release]:
        """The exclusive primitives, with the least cautious class that ends each."""
        if self.theme is Theme.LOG:
            return {}
        names = self.apps if self.chooses_availability else (VIP, *self.apps)
        if self.policy is not NoQuorumPolicy.STOP:
            return dict.fromkeys(names, Release.FENCE)
        return {each: _NEEDED_CLASS[self.kinds[each]] for each in names}

    @property
    def promoted_roles(self) -> dict[ResourceName, Release]:
        """The roles that only one clone instance may have, with their classes."""
        if not self.has_database:
            return {}
        is_leased = self.policy is NoQuorumPolicy.STOP
        return {promoted_role(DB): Release.PROCESS if is_leased else Release.FENCE}

    @property
    def primitives(self) -> tuple[ResourceName, ...]:
        """All primitives."""
        if self.theme is Theme.LOG:
            return ()
        if self.theme is Theme.LEASES:
            return (VIP, *self.apps)
        database = (DB,) if self.has_database else ()
        haproxy = (HAPROXY,) if self.has_balancer else ()
        return (VIP, PROXY, *self.apps, *database, *haproxy)

    @property
    def movable(self) -> tuple[ResourceName, ...]:
        """What a user can move, ban or pin."""
        if self.theme is Theme.LOG:
            return ()
        return (VIP, *self.apps, *((DBS,) if self.has_database else ()))


def draw(
    seed: int,
    nodes: int,
    theme: Theme | None = None,
    *,
    has_remotes: bool | None = None,
) -> Scenario:
    """Return the scenario of a seed; theme and remotes are drawn unless given."""
    scenario = _draw_full_members(seed, nodes, theme)
    rng = SeededRandom(seed, "remotes")
    is_drawn = rng.chance(REMOTE_SHARE) and scenario.format >= FORMAT_2
    if has_remotes is None:
        has_remotes = is_drawn and scenario.theme is not Theme.LOG
    return _with_remotes(scenario, rng) if has_remotes else scenario


def _with_remotes(scenario: Scenario, rng: SeededRandom) -> Scenario:
    """Add remote members, and time to lose them; their timing is always the same."""
    timing = rng.weighted(((1, FAST), (3, DEFAULT), (2, SLOW)))
    timing = replace(timing, drift=scenario.timing.drift)
    faster = scenario.faster
    longer = 20.0 * (timing.loss - scenario.timing.loss) + 5 * REMOTE.lease
    return replace(
        scenario,
        remotes=tuple(NodeName(f"r{number}") for number in range(1, 2 + rng(3))),
        timing=timing,
        faster=faster if faster is not None and faster.loss < timing.loss else None,
        format=FORMAT,
        activity=max(_ACTIVITY[scenario.theme] * timing.loss, 20 * REMOTE.loss),
        convergence_timeout=scenario.convergence_timeout + longer,
        watchdog=scenario.watchdog and timing.watchdog,
    )


def _draw_full_members(seed: int, nodes: int, theme: Theme | None) -> Scenario:
    rng = SeededRandom(seed, "scenario")
    drawn = rng.weighted(((2, Theme.SERVICES), (1, Theme.LEASES), (1, Theme.LOG)))
    theme = theme or drawn
    timing = rng.weighted(
        ((2, FASTEST), (4, FAST), (3, DEFAULT), (2, SLOW), (2, SLOWEST))
    )
    profiles = SeededRandom(seed, "profiles")
    if timing is FASTEST and profiles.chance(0.5):
        timing = ULTRAFAST
    faster = _FASTER.get(timing) if profiles.chance(0.2) else None
    if rng.chance(0.2):
        timing, faster = _with_drift(timing), faster and _with_drift(faster)
    names = tuple(NodeName(f"n{number}") for number in range(1, nodes + 1))
    has_switch = SeededRandom(seed, "fencing").chance(0.4)
    has_watchdog = theme is not Theme.LOG and SeededRandom(seed, "watchdog").chance(0.4)
    log_format = _draw_format(SeededRandom(seed, "format"))
    votes = SeededRandom(seed, "witness")
    has_witness = nodes >= MIN_NODES_FOR_WITNESS and votes.chance(0.2)
    return Scenario(
        seed=seed,
        theme=theme,
        nodes=names,
        initial_members=1 if rng.chance(0.15) else nodes,
        timing=timing,
        has_filter=rng.chance(0.7),
        activity=_ACTIVITY[theme] * timing.loss,
        convergence_timeout=60.0 + 20.0 * timing.loss + has_switch * FENCING_ALLOWANCE,
        apps=APPS[: 1 + rng(len(APPS))] if theme is not Theme.LOG else (),
        kinds=_draw_kinds(SeededRandom(seed, "kinds"), log_format),
        snapshot_every=rng.pick((60, 150, 1000)),
        append_bytes=rng.pick((1, 1000, 1 << 20)),
        has_switch=has_switch,
        has_database=theme is Theme.SERVICES
        and SeededRandom(seed, "database").chance(0.4),
        has_balancer=theme is Theme.SERVICES
        and log_format >= FORMAT_2
        and SeededRandom(seed, "balancer").chance(BALANCER_SHARE),
        policy=SeededRandom(seed, "quorum").weighted(
            (
                (6, NoQuorumPolicy.STOP),
                (2, NoQuorumPolicy.FREEZE),
                (1, NoQuorumPolicy.FENCE),
            )
        ),
        watchdog=timing.watchdog if has_watchdog else 0,
        is_virtual=has_watchdog
        and log_format >= FORMAT_3
        and SeededRandom(seed, "virtual").chance(0.3),
        has_reset_option=theme is not Theme.LOG
        and not has_watchdog
        and SeededRandom(seed, "self-reset").chance(0.7),
        format=log_format,
        witness=votes.pick(names[1:]) if has_witness else None,
        faster=faster if log_format >= FORMAT_2 else None,
        has_combinations=SeededRandom(seed, "combinations").chance(0.5),
    )


def _draw_format(rng: SeededRandom) -> int:
    """Return the log format at the start; an older one stands for an upgrade."""
    if rng.chance(0.15):
        return FORMAT_1
    if rng.chance(0.1):
        return FORMAT_2
    if rng.chance(0.06):
        return FORMAT_3
    return rng.pick((FORMAT_4, FORMAT_5, FORMAT_6)) if rng.chance(0.08) else FORMAT


def _with_drift(timing: Timing) -> Timing:
    return replace(timing, name=f"{timing.name},drift=0.05", drift=0.05)


def _draw_kinds(rng: SeededRandom, log_format: int) -> dict[ResourceName, Kind]:
    routes = 4 if log_format >= FORMAT_2 else 0  # Format 1 takes them for processes.
    weights = ((6, Kind.PROCESS), (routes, Kind.ROUTE), (1, Kind.MOUNT))
    return {VIP: Kind.ADDRESS} | {name: rng.weighted(weights) for name in APPS}


def configuration(
    scenario: Scenario, rng: SeededRandom, log_format: int
) -> Configuration:
    """Return a configuration for this format in which everything can run somewhere."""
    if scenario.theme is Theme.LOG:
        return Configuration(cluster_name="sim")
    has_proxies = scenario.theme is Theme.SERVICES
    together = has_proxies and rng.chance(0.7)
    pace = scenario.pace
    resources: list[Resource] = [_exclusive(VIP, scenario, rng, log_format)]
    if has_proxies:
        resources.append(_clone(PROXIES, PROXY, rng, pace))
    resources.extend(
        _exclusive(name, scenario, rng, log_format) for name in scenario.apps
    )
    if scenario.has_switch:
        resources.append(switch())
    constraints: list[Constraint] = []
    if together:
        constraints.append(_colocation(VIP, PROXIES, INFINITY))
    if together and rng.chance(0.5):
        constraints.append(_order(PROXIES, VIP, rng))
    constraints.extend(
        _preference(name, rng.pick(scenario.nodes), rng)
        for name in scenario.apps
        if rng.chance(0.3)
    )
    if scenario.is_grouped:
        constraints.extend(chain((VIP, *scenario.apps)))
    elif len(scenario.apps) > 1 and rng.chance(0.4):
        first, then = scenario.apps[0], scenario.apps[1]
        constraints.append(_order(first, then, rng))
        if rng.chance(0.5):
            constraints.append(_colocation(then, first, INFINITY))
    if scenario.has_database:
        database = draw_database(
            rng,
            pace,
            is_synchronous=scenario.is_synchronous,
            has_record=scenario.has_record,
        )
        if scenario.rejoins:
            database = replace(database, rejoin_command="repair", rejoin_if="check")
        resources.append(database)
        constraints.extend(promotion_preferences(scenario.members, rng))
        if rng.chance(0.5):
            constraints.extend(with_promoted(scenario.apps[0]))
    constraints.extend(
        replace(
            _preference(top.name, node, rng), name=ConstraintName(f"{top.name}-{node}")
        )
        for node in scenario.remotes
        for top in resources
        if top.name != SWITCH and rng.chance(0.6)
    )
    if scenario.has_attribute_stream:
        test = Expression(attribute=LOAD, operation="gt", value=str(LOAD_MAX))
        ban = RuledLocation(
            name=ConstraintName("overload"), resource=VIP, when=test, score=-INFINITY
        )
        constraints.append(ban)
    return Configuration(
        cluster_name="sim",
        properties=Properties(
            start_failure_is_fatal=rng.chance(0.5),
            no_quorum_policy=scenario.policy,
            tiebreaker=_draw_location(scenario, rng),
        ),
        resource_defaults=Meta(
            stickiness=rng.pick((0, 1, 100)),
            migration_threshold=3,
            on_doubt=OnDoubt.STOP if scenario.stops_without_quorum else None,
            failure_timeout=rng.pick((5.0, 30.0, 600.0)),
        ),
        resources=tuple(resources),
        constraints=tuple(constraints),
    )


def chain(names: Sequence[ResourceName]) -> Iterator[Constraint]:
    """Yield the constraints that make these a group."""
    for first, then in pairwise(names):
        yield Order(name=ConstraintName(f"{first}-then-{then}"), first=first, then=then)
        yield _colocation(then, first, INFINITY)


def _draw_location(scenario: Scenario, rng: SeededRandom) -> str | None:
    """Return the tie-breaker of a configuration; operators change and remove it."""
    if scenario.tiebreaker is None:
        return None
    return rng.weighted(((6, "/mnt/one"), (1, "/mnt/two"), (1, None)))


def draw_balancer(scenario: Scenario, rng: SeededRandom) -> LoadBalancer:
    """Return a load balancer with an ordinary pool and a `single` pool."""
    clone = PoolMember(resource=PROXIES, port=80)
    app = PoolMember(resource=rng.pick(scenario.apps), port=8080)
    promoted = PoolMember(resource=DBS, role=Role.PROMOTED, port=80)
    writer = promoted if scenario.has_database and rng.chance(0.6) else clone
    check = HealthCheck(interval=2.0 * scenario.pace)
    return LoadBalancer(
        name=VIP,
        addresses=(VirtualAddress(ip="192.0.2.100", resource=VIP),),
        listeners=(
            Listener(name="web", port=80, pool="web"),
            Listener(name="sql", port=3306, pool="sql"),
        ),
        pools=(
            Pool(name="web", members=(clone, app) if rng.chance(0.5) else (clone,)),
            Pool(
                name="sql", members=(writer,), algorithm=Algorithm.SINGLE, check=check
            ),
        ),
        drain_timeout=rng.pick(DRAIN_TIMEOUTS) * scenario.pace,
        move_pause=rng.pick((0.5, 3.0)),
    )


def with_balancer(
    wanted: Configuration, scenario: Scenario, balancer: LoadBalancer
) -> Configuration:
    """Add a load balancer and its generated resources; deleted apps leave its pools."""
    names, clone = [each.name for each in wanted.resources], balancer.proxy_clone
    pools = [
        replace(pool, members=tuple([e for e in pool.members if e.resource in names]))
        for pool in balancer.pools
    ]
    rng = SeededRandom(scenario.seed, "haproxy")  # The same clone in every version.
    order = Order(name=ConstraintName(f"{clone}-then-{VIP}"), first=clone, then=VIP)
    return replace(
        wanted,
        resources=(*wanted.resources, _clone(clone, HAPROXY, rng, scenario.pace)),
        constraints=(*wanted.constraints, _colocation(VIP, clone, INFINITY), order),
        load_balancers=(replace(balancer, pools=tuple(pools)),),
    )


def with_role(
    wanted: Configuration, name: ResourceName, role: Role | None
) -> Configuration:
    """Return the configuration with the target role of a primitive changed."""
    changed = tuple(
        replace(each, meta=replace(each.meta, target_role=role))
        if each.name == name
        else each
        for each in wanted.resources
    )
    return replace(wanted, resources=changed)


def with_mark(wanted: Configuration, name: ResourceName, mark: str) -> Configuration:
    """Return the configuration with another parameter for a primitive."""

    def change(each: Resource) -> Resource:
        if isinstance(each, Clone) and each.child.name == name:
            return replace(each, child=replace(each.child, params={"mark": mark}))
        return replace(each, params={"mark": mark}) if each.name == name else each

    return replace(wanted, resources=tuple(map(change, wanted.resources)))


def without(wanted: Configuration, name: ResourceName) -> Configuration:
    """Return the configuration without an app and its constraints."""
    references = ("resource", "with_resource", "first", "then")
    return replace(
        wanted,
        resources=tuple(each for each in wanted.resources if each.name != name),
        constraints=tuple(
            each
            for each in wanted.constraints
            if all(getattr(each, field, None) != name for field in references)
        ),
    )


def with_new_protection(
    wanted: Configuration, scenario: Scenario, rng: SeededRandom, log_format: int
) -> Configuration:
    """Return the configuration with another `release:` or stop timeout for one app."""
    name = rng.pick(scenario.apps)

    def change(app: Primitive) -> Primitive:
        if rng.chance(0.5):
            release = _draw_release(scenario.kinds[name], rng, log_format)
            return replace(app, meta=replace(app.meta, release=release))
        others = [each for each in app.operations if each.name != "stop"]
        return replace(app, operations=(*others, _draw_stop(rng)))

    changed = [
        change(each) if isinstance(each, Primitive) and each.name == name else each
        for each in wanted.resources
    ]
    return replace(wanted, resources=tuple(changed))


def _draw_release(kind: Kind, rng: SeededRandom, log_format: int) -> Release | None:
    release = rng.weighted(_SETTINGS[kind])
    if log_format >= FORMAT_2:
        return release
    if kind is Kind.MOUNT:
        return Release.FENCE  # The agent's name does not give it away.
    return None if release is Release.STOP else release


def _draw_stop(rng: SeededRandom) -> OperationSpec:
    return OperationSpec(name="stop", timeout=rng.pick(STOP_TIMEOUTS))


def _primitive(
    name: ResourceName, agent: str, meta: Meta, rng: SeededRandom, pace: float
) -> Primitive:
    monitor = OperationSpec(
        name="monitor", interval=round(rng.pick(MONITORS) * pace), timeout=3.0
    )
    return Primitive(
        name=name,
        agent=AgentName.parse(agent),
        params={"mark": str(rng(3))},
        operations=(
            OperationSpec(name="start", timeout=4.0),
            _draw_stop(rng),
            monitor,
        ),
        meta=meta,
    )


def _clone(
    name: ResourceName, primitive: ResourceName, rng: SeededRandom, pace: float
) -> Clone:
    child = _primitive(primitive, SERVICE, Meta(on_doubt=OnDoubt.KEEP), rng, pace)
    return Clone(name=name, child=child, interleave=True)


def _exclusive(
    name: ResourceName, scenario: Scenario, rng: SeededRandom, log_format: int
) -> Primitive:
    kind = scenario.kinds[name]
    meta = Meta(release=_draw_release(kind, rng, log_format))
    if name == VIP and scenario.chooses_availability:
        meta = Meta(on_doubt=OnDoubt.START)
    agent = ADDRESS if kind is Kind.ADDRESS else SERVICE
    return _primitive(name, agent, meta, rng, scenario.pace)


def _colocation(name: ResourceName, other: ResourceName, score: int) -> Colocation:
    return Colocation(
        name=ConstraintName(f"{name}-with-{other}"),
        resource=name,
        with_resource=other,
        score=score,
    )


def _order(first: ResourceName, then: ResourceName, rng: SeededRandom) -> Order:
    return Order(
        name=ConstraintName(f"{first}-then-{then}"),
        first=first,
        then=then,
        kind=rng.pick((OrderKind.MANDATORY, OrderKind.OPTIONAL)),
    )


def _preference(name: ResourceName, node: NodeName, rng: SeededRandom) -> Location:
    return Location(
        name=ConstraintName(f"{name}-likes-{node}"),
        resource=name,
        node=node,
        score=rng.pick((50, 200, INFINITY)),
    )
