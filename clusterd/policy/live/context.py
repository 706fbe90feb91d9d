"""Index the cluster state and scheduler output, for building a transition from them."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from clusterd.model.at_most_once import AtMostOnce, is_excluded
from clusterd.model.cluster import ClusterState
from clusterd.model.exclusive import LeaseLossPolicy, lease_loss_policies
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, Primitive, primitives_of
from clusterd.model.rollout import Rollout, primitive_places
from clusterd.model.status import NodeHistory
from clusterd.policy.decide import Decision
from clusterd.policy.digest import resolve_primitive
from clusterd.policy.live.fencing import awaits_proof, may_fence
from clusterd.policy.live.instance_names import instance_names
from clusterd.policy.live.remote_members import RemoteMembers, remote_members
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def base_name(resource: Resource) -> ResourceName:
    """Return the name of a primitive without its instance number."""
    return history_name(InstanceName(resource.id))


def leaves(w: World) -> Iterator[Resource]:
    """Yield every primitive and primitive instance, in resource order."""
    for top in w.resources:
        yield from top.leaves()


@dataclass(slots=True, kw_only=True, eq=False)
class DecisionContext:
    """Lookups that are shared while a decision is converted to a transition."""

    state: ClusterState
    decision: Decision
    at_most_once: AtMostOnce = field(init=False)
    names: dict[Resource, InstanceName] = field(init=False)
    remotes: RemoteMembers = field(init=False)
    members: dict[NodeName, Member] = field(init=False)
    primitives: dict[ResourceName, Primitive] = field(init=False)
    clones: dict[ResourceName, Clone] = field(init=False)
    """The clone that contains each cloned primitive."""
    loss_policies: dict[ResourceName, LeaseLossPolicy | None] = field(init=False)
    rollouts: dict[tuple[NodeName, ResourceName], Rollout] = field(init=False)
    """The rollout of each outdated primitive, by node and name."""
    _proofs: dict[tuple[ResourceName, str], bool] = field(default_factory=dict)

    def __post_init__(self) -> None:
        tops = self.state.configuration.resources
        self.at_most_once = AtMostOnce.of(self.state)
        self.remotes = remote_members(self.state)
        self.names = instance_names(self.state, self.world, self.remotes.independent)
        self.members = {each.name: each for each in self.state.members}
        self.primitives = {p.name: p for top in tops for p in primitives_of(top)}
        self.loss_policies = lease_loss_policies(self.state.configuration)
        self.rollouts = {
            place: each
            for each in self.state.status.rollouts
            for place in primitive_places(each.outdated)
        }
        self.clones = {
            p.name: top
            for top in tops
            if isinstance(top, Clone)
            for p in primitives_of(top)
        }

    @property
    def world(self) -> World:
        """The scheduler's working state."""
        return self.decision.world

    def name(self, resource: Resource) -> InstanceName:
        """Return the stable instance name that users and nodes see."""
        return self.names.get(resource, InstanceName(resource.id))

    def resolved(self, leaf: Resource, node: Node | None) -> Primitive | None:
        """Return a primitive's agent and its parameters on `node`; None if removed."""
        primitive = self.primitives.get(base_name(leaf))
        return primitive and resolve_primitive(
            self.world, leaf, node, primitive.agent, primitive.reloadable
        )

    def member_state(self, node: Node) -> MemberState:
        """Return a node's membership state; a node that never joined is offline."""
        member = self.members.get(NodeName(node.name))
        return member.state if member is not None else MemberState.OFFLINE

    def is_lost(self, node: Node) -> bool:
        """Tell whether the node is lost: evicted, and not yet proven to be down."""
        return self.member_state(node) is MemberState.LOST

    def is_fenced_while_online(self, node: Node) -> bool:
        """Tell whether an online node is to be fenced, as after a failed stop."""
        return (
            node.unclean
            and self.member_state(node) is MemberState.ONLINE
            and may_fence(self.state)
        )

    def needs_fencing(self, node: Node) -> bool:
        """Tell whether a node is lost, or is to be fenced although it is online."""
        return self.is_lost(node) or self.is_fenced_while_online(node)

    def is_stopped_by_fencing(self, resource: Resource, node: Node) -> bool:
        """Tell whether only the fencing of online `node` stops `resource` there."""
        member = self.members.get(NodeName(node.name))
        return (
            member is not None
            and self.is_fenced_while_online(node)
            and any(
                self.at_most_once.may_hold(base_name(e), member)
                for e in resource.leaves()
            )
        )

    def is_excluded(self, leaf: Resource, node: Node) -> bool:
        """Tell whether `node` is a remote member on which `leaf` may not run."""
        member = self.members.get(NodeName(node.name))
        return member is not None and is_excluded(
            self.state.configuration, self.state.status, member, base_name(leaf)
        )

    def may_be_on(self, resource: Resource, node: Node) -> bool:
        """Tell whether any part of `resource` may run on `node`, or has run there."""
        return any(
            not self.is_excluded(leaf, node) or self.history(leaf, node) is not None
            for leaf in resource.leaves()
        )

    def history(self, resource: Resource, node: Node) -> NodeHistory | None:
        """Return a primitive's operation history on a node."""
        return self.state.status.of(NodeName(node.name), base_name(resource))

    def rollout(self, resource: Resource, node: Node) -> Rollout | None:
        """Return the rollout in which a primitive on a node is still outdated."""
        return self.rollouts.get((NodeName(node.name), base_name(resource)))

    def awaits_proof(self, resource: Resource, node: Node) -> bool:
        """Tell whether anything in `resource` has to wait for `node`'s fencing."""
        return any(self._awaits(base_name(leaf), node) for leaf in resource.leaves())

    def _awaits(self, name: ResourceName, node: Node) -> bool:
        key = (name, node.name)
        if key not in self._proofs:
            member = self.members.get(NodeName(node.name))
            self._proofs[key] = member is not None and awaits_proof(
                self.state, name, member
            )
        return self._proofs[key]
