"""Derive what the CIB needs to know about the remote members of a cluster state.

For the scheduler they are ordinary nodes, with `#kind` set to `remote`. Each is banned
for the resources that `model.remote_placement` does not allow there.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import NodeKind
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.remote_placement import attribute_refusal
from clusterd.model.resource import primitives_of
from clusterd.policy.remotes.hosting import Hosting
from clusterd.policy.remotes.independence import dependencies_of


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoteMembers:
    """The remote members in the scheduler's input, configured or joined."""

    selected: Mapping[NodeName, frozenset[ResourceName]]
    """The top-level resources that may run on each."""
    hosts: Mapping[ResourceName, int]
    """The number of them on which a top-level resource may run or still does."""
    independent: frozenset[ResourceName]
    """The independent clones that run on any remote member, even an omitted one."""

    def probed_on(self, state: ClusterState, node: NodeName) -> Iterator[ResourceName]:
        """Yield the primitives that may be probed on a remote member."""
        for top in state.configuration.resources:
            for each in primitives_of(top):
                if top.name in self.selected[node] or state.status.of(node, each.name):
                    yield each.name


_NONE = RemoteMembers(selected={}, hosts={}, independent=frozenset())


def remote_members(state: ClusterState) -> RemoteMembers:
    """Return the facts about the remote members of `state`."""
    is_remote = {e.name: e.kind is NodeKind.REMOTE for e in state.configuration.nodes}
    is_remote.update((each.name, each.is_remote) for each in state.members)
    names = [name for name, remote in is_remote.items() if remote]
    if not names and state.scope is None:
        return _NONE
    hosting = Hosting(state.configuration, state.status)
    hosts = Counter(top for name in names for top in hosting.hosted(name))
    omitted = state.scope.omitted_hosts if state.scope else {}
    independent = dependencies_of(state.configuration).independent
    return RemoteMembers(
        selected={name: hosting.selected(name) for name in names},
        hosts=hosts,
        independent=independent & {*hosts, *omitted},
    )


def is_trusted(state: ClusterState, attribute: NodeAttribute) -> bool:
    """Tell whether the scheduler may use this attribute of a remote member.

    A name can become reserved after the member has set it.
    """
    return attribute.kind is not AttributeKind.TRANSIENT or not attribute_refusal(
        state.configuration, state.status, attribute.name, attribute.value
    )
