"""Convert the live cluster's options, resources and constraints to CIB form.

Settings where clusterd differs from the scheduler's defaults are written explicitly.
Without a fence device, a failed stop blocks and `on_fail: fence` only stops (HIS-62,
HIS-64). Whether a resource waits for fencing is decided per resource in `fencing`.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from clusterd.model.attribute import AttributeKind
from clusterd.model.cib import (
    Block,
    CibClone,
    CibConstraint,
    CibGroup,
    CibPrimitive,
    CibResource,
    Tag,
)
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration, NoQuorumPolicy
from clusterd.model.constraint import Colocation, Location, RuledLocation
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.inheritance import ancestry
from clusterd.model.isolation import started_without_quorum
from clusterd.model.names import ResourceName
from clusterd.model.property_table import PROPERTY_TABLE
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Meta,
    Primitive,
    Resource,
    Ruled,
)
from clusterd.policy.act.probes import ALWAYS_PROBE
from clusterd.policy.assign.colocation_lists import NO_INFLUENCE
from clusterd.policy.live.cib_constraints import constraint
from clusterd.policy.live.cib_operations import configured_operations
from clusterd.policy.live.cib_options import meta_pairs, property_pairs
from clusterd.policy.live.fencing import awaits_some_proof, may_fence, may_fence_for
from clusterd.policy.live.holds import (
    HoldLocation,
    cluster_maintenance,
    hold_locations,
    primitives_in_maintenance,
    runtime_constraints,
)
from clusterd.policy.live.notation import (
    Choice,
    Pair,
    blocks,
    boolean,
    score,
)
from clusterd.policy.live.proxy_recovery import effective_constraints
from clusterd.policy.live.remote_members import RemoteMembers, remote_members

SUPPORTED_OPTIONS = frozenset(
    spec.pacemaker_names[0] for spec in PROPERTY_TABLE if spec.forwarded
)
"""Further cluster options that are passed on to the scheduler."""
IGNORED_META = frozenset({"container", "notify", "provides", "remote-node", "requires"})
"""Meta-attributes that are unsupported, or that clusterd sets itself."""

_WITHOUT_QUORUM = {
    NoQuorumPolicy.STOP: NoQuorumPolicy.STOP,
    NoQuorumPolicy.DEMOTE: NoQuorumPolicy.STOP,
    NoQuorumPolicy.FENCE: NoQuorumPolicy.STOP,
    NoQuorumPolicy.FREEZE: NoQuorumPolicy.FREEZE,
    NoQuorumPolicy.IGNORE: NoQuorumPolicy.FREEZE,
}
"""The effective policy: a partition without quorum cannot dispatch operations."""


def options(state: ClusterState) -> tuple[Block, ...]:
    """Return the cluster options (INP-19).

    `have-watchdog` is always set. It stands for any proof that a lost node has released
    its resources, and makes fencing possible without a device (ACT-82).
    """
    properties = state.configuration.properties
    held = properties.maintenance or cluster_maintenance(state) is not None
    pairs = [
        ("cluster-name", state.configuration.cluster_name),
        ("no-quorum-policy", _WITHOUT_QUORUM[properties.no_quorum_policy].value),
        ("symmetric-cluster", boolean(properties.symmetric)),
        ("stonith-enabled", "true"),
        ("stonith-action", properties.default_fence_action.value),
        ("have-watchdog", "true"),
        ("maintenance-mode", boolean(held)),
        ("stop-all-resources", boolean(properties.stop_all)),
        ("start-failure-is-fatal", boolean(properties.start_failure_is_fatal)),
        ("batch-limit", str(properties.batch_limit)),
        *(pair for pair in property_pairs(properties) if pair[0] in SUPPORTED_OPTIONS),
    ]
    choices = (
        (each.when, {k: v for k, v in each.meta.items() if k in SUPPORTED_OPTIONS})
        for each in properties.rules
    )
    return blocks("cluster-options", pairs, choices)


def resources(state: ClusterState) -> tuple[CibResource, ...]:
    """Return every configured resource."""
    writer = _Writer(
        state=state,
        remotes=remote_members(state),
        held=frozenset(primitives_in_maintenance(state)),
        anti_colocated=frozenset(_anti_colocated_clones(state.configuration)),
        may_fence=may_fence(state),
        needs=_needs(state),
        always_probed=_always_probed(state.configuration),
        keeps_one=frozenset(_keeping_one_holder(state.configuration)),
    )
    found = (writer.resource(each) for each in state.configuration.resources)
    return tuple(each for each in found if each is not None)


def defaults(state: ClusterState) -> tuple[Block, ...]:
    """Return the resource defaults."""
    configuration = state.configuration
    meta, rules = configuration.resource_defaults, configuration.resource_default_rules
    return meta_blocks("rsc-options", meta, rules)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Writer:
    state: ClusterState
    remotes: RemoteMembers
    held: frozenset[ResourceName]
    """Primitives in maintenance by an operator's hold."""
    anti_colocated: frozenset[ResourceName]
    """Clones that have a negative colocation with another clone."""
    may_fence: bool
    needs: Mapping[str, Mapping[str, str]]
    """Resource utilization as set by the agents."""
    always_probed: frozenset[ResourceName]
    keeps_one: frozenset[ResourceName]

    def resource(self, resource: Resource) -> CibResource | None:
        """Convert a resource; None if the live cluster does not support it.

        A remote member needs no connection resource.
        """
        match resource:
            case Primitive(agent=agent) if agent.is_remote_node:
                return None
            case Clone():
                return self.clone(resource)
            case Primitive() | Group():
                return self.child(resource)
            case Bundle():
                return None

    def clone(self, clone: Clone) -> CibClone:
        """Convert a clone; an anonymous clone has at most one instance per node."""
        interleave = clone.interleave and clone.name not in self.anti_colocated
        own: list[Pair] = [
            ("globally-unique", boolean(bool(clone.copies))),
            ("interleave", boolean(interleave)),
        ]
        if clone.ordered:  # Omit false, which a cloned group would inherit.
            own.append(("ordered", "true"))
        if clone.copies:
            own.append(("clone-max", str(len(clone.copies))))
            own.append(("clone-node-max", str(clone.maximum_per_node)))
        elif clone.maximum is not None or self.remotes.selected:
            own.append(("clone-max", str(self._instances(clone))))
        if clone.name in self.remotes.independent:
            # Whether a dependent's bans apply would depend on all other nodes (PLC-56).
            own.append((NO_INFLUENCE, "true"))
        if clone.notify:
            own.append(("notify", "true"))
        if clone.minimum is not None:
            own.append(("clone-min", str(clone.minimum)))
        own += _promotion(clone)
        return CibClone(
            id=clone.name,
            params=param_blocks(clone),
            meta=meta_blocks(
                f"{clone.name}-meta_attributes", clone.meta, clone.rules, own
            ),
            child=self.child(clone.copies[0] if clone.copies else clone.child),
            copies=tuple(map(self.primitive, clone.copies)),
        )

    def _instances(self, clone: Clone) -> int:
        """Return the instance count: at most one for each node that may run it."""
        full = len(node_names(self.state)) - len(self.remotes.selected)
        nodes = max(1, full + self.remotes.hosts.get(clone.name, 0))
        return nodes if clone.maximum is None else max(0, min(clone.maximum, nodes))

    def child(self, resource: Primitive | Group) -> CibPrimitive | CibGroup:
        match resource:
            case Group(name=name, members=members):
                own = [
                    ("ordered", boolean(resource.ordered)),
                    ("collocated", boolean(resource.collocated)),
                ]
                return CibGroup(
                    id=name,
                    params=param_blocks(resource),
                    meta=meta_blocks(
                        f"{name}-meta_attributes", resource.meta, resource.rules, own
                    ),
                    members=tuple(self.primitive(each) for each in members),
                )
            case Primitive():
                return self.primitive(resource)

    def primitive(self, primitive: Primitive) -> CibPrimitive:
        name = primitive.name
        waits = "fencing" if awaits_some_proof(self.state, name) else "quorum"
        own: list[Pair] = [("requires", waits)]
        if name in self.always_probed:
            own.append((ALWAYS_PROBE, "true"))
        if name in self.keeps_one:
            own.append(("multiple-active", "stop_unexpected"))
        if name in self.held:
            own.append(("maintenance", "true"))
        fences = self.may_fence and may_fence_for(self.state, name)
        return CibPrimitive(
            id=name,
            standard=primitive.agent.pacemaker_class,
            provider=primitive.agent.provider,
            type=primitive.agent.type,
            params=param_blocks(primitive),
            meta=meta_blocks(
                f"{name}-meta_attributes", primitive.meta, primitive.rules, own
            ),
            utilization=blocks(
                f"{name}-utilization",
                {**primitive.utilization, **self.needs.get(name, {})}.items(),
                ((each.when, each.utilization) for each in primitive.rules),
            ),
            operations=configured_operations(
                name, primitive.operations, may_fence=fences
            ),
        )


def _always_probed(configuration: Configuration) -> frozenset[ResourceName]:
    """Return the exclusive primitives, if any setting can suppress a probe.

    The log refuses their start while an online node has not been probed.
    """
    properties = configuration.properties
    if not (
        properties.startup_probes is False
        or properties.rules
        or "enable-startup-probes" in properties.extra
        or any(
            isinstance(each, Location | RuledLocation) and each.discovery is not None
            for each in configuration.constraints
        )
    ):
        return frozenset()
    policies = lease_loss_policies(configuration)
    return frozenset(name for name, each in policies.items() if each and each.proof)


def _keeping_one_holder(configuration: Configuration) -> Iterator[ResourceName]:
    """Yield the primitives of which two holders are expected after a partition."""
    for name in started_without_quorum(configuration):
        primitive = configuration.primitive(name)
        parts = () if primitive is None else ancestry(configuration, primitive)
        metas = (configuration.resource_defaults, *(each.meta for each in parts))
        if all(each.multiple_active is None for each in metas):
            yield name


def _needs(state: ClusterState) -> dict[str, dict[str, str]]:
    """Return the resource utilization that agents have set."""
    found: dict[str, dict[str, str]] = {}
    for each in state.status.attributes:
        if each.kind is AttributeKind.NEED and each.value is not None:
            name, _, capacity = each.name.partition("/")
            found.setdefault(name, {})[capacity] = each.value
    return found


def _promotion(clone: Clone) -> Iterator[Pair]:
    if clone.promotable:
        yield "promotable", "true"
    if clone.promoted_maximum is not None:
        yield "promoted-max", str(clone.promoted_maximum)
    if clone.promoted_maximum_per_node is not None:
        yield "promoted-node-max", str(clone.promoted_maximum_per_node)
    if clone.synchronous_replicas is not None:
        yield "synchronous-replicas", str(clone.synchronous_replicas)
    if clone.rejoin_command is not None:
        yield "rejoin-command", clone.rejoin_command
    if clone.rejoin_if is not None:
        yield "rejoin-if", clone.rejoin_if
    if clone.rejoin_timeout is not None:
        yield "rejoin-timeout", f"{round(clone.rejoin_timeout * 1000)}ms"


def _anti_colocated_clones(configuration: Configuration) -> Iterator[ResourceName]:
    """Yield the clones that have a negative colocation with another clone.

    They are not interleaved: with per-instance matching (PLC-101) each instance sees
    only the other one on its own node, and the two would swap places indefinitely.
    """
    for each in configuration.constraints:
        if isinstance(each, Colocation) and each.score < 0:
            top = configuration.top_of(each.resource)
            other = configuration.top_of(each.with_resource)
            if isinstance(top, Clone) and isinstance(other, Clone):
                yield top.name


def meta_blocks(
    identity: str, meta: Meta, rules: Iterable[Ruled] = (), own: Iterable[Pair] = ()
) -> tuple[Block, ...]:
    """Return meta-attribute blocks; `own` overrides configured values and rules."""
    values = dict(own)
    choices: list[Choice] = [
        (each.when, _supported_meta(each.meta.items())) for each in rules if each.meta
    ]
    if choices:  # Rules override the plain block, so `own` needs a block above them.
        choices.insert(0, (None, values))
    return blocks(
        identity, {**_supported_meta(meta_pairs(meta)), **values}.items(), choices
    )


def _supported_meta(pairs: Iterable[Pair]) -> dict[str, str]:
    return {name: value for name, value in pairs if name not in IGNORED_META}


def node_names(state: ClusterState) -> list[str]:
    """Return every node, configured or joined, each once."""
    names: dict[str, None] = dict.fromkeys(each.name for each in state.members)
    names.update(dict.fromkeys(each.name for each in state.configuration.nodes))
    return list(names)


def constraints(state: ClusterState) -> tuple[CibConstraint, ...]:
    """Return the configured constraints, then those of tools, holds and moves."""
    return (
        *map(constraint, effective_constraints(state)),
        *runtime_constraints(state),
        *map(_hold_constraint, hold_locations(state)),
    )


def _hold_constraint(location: HoldLocation) -> CibConstraint:
    values = {
        "rsc": location.resource,
        "node": location.node,
        "score": score(location.score),
    }
    if location.is_promotion:
        values["role"] = "Promoted"
    return CibConstraint(kind="rsc_location", id=location.id, attributes=values)


def param_blocks(config: Resource) -> tuple[Block, ...]:
    """Return a resource's instance attributes, which children inherit (INP-85)."""
    return blocks(
        f"{config.name}-instance_attributes",
        config.params.items(),
        ((each.when, each.params) for each in config.rules),
    )


def tags(configuration: Configuration) -> tuple[Tag, ...]:
    """Return the `tags` section."""
    # The template of named instances never runs, so it stands for its clone.
    tops = configuration.resources
    clones: dict[str, str] = {
        e.child.name: e.name for e in tops if isinstance(e, Clone) and e.copies
    }
    return tuple(
        Tag(id=each.name, members=tuple(clones.get(n, n) for n in each.members))
        for each in configuration.tags
    )
