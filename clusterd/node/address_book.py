"""Map Raft IDs to node names and addresses.

Entries are never dropped while the daemon runs: a removed member must stay reachable
until the Raft configuration change that drops it is committed.
"""

from collections.abc import Iterable, Mapping

from clusterd.model.membership import Member
from clusterd.model.names import NodeName


class AddressBook:
    """Node names and addresses by Raft ID."""

    def __init__(self, seeds: Mapping[int, tuple[NodeName, str]]) -> None:
        """`seeds` are the members reported when this node joined."""
        self._known = dict(seeds)

    def update(self, members: Iterable[Member]) -> None:
        """Record the current members of the replicated state."""
        for each in members:
            self._known[each.raft_id] = (each.name, each.address)

    def verify_sender(self, raft_id: int, name: NodeName) -> bool:
        """Return whether the Raft ID belongs to `name`; an unknown ID is accepted.

        A node that was down while others joined may have to follow one of them.
        """
        return self._known.setdefault(raft_id, (name, ""))[0] == name

    def name(self, raft_id: int) -> NodeName | None:
        """Return the node name for a Raft ID, or None."""
        known = self._known.get(raft_id)
        return None if known is None else known[0]

    def addresses(self, raft_ids: Iterable[int]) -> dict[NodeName, str]:
        """Return the known addresses (`host:port`) of these IDs by node name."""
        found = (self._known.get(each) for each in sorted(set(raft_ids)))
        return dict(each for each in found if each is not None and each[1])
