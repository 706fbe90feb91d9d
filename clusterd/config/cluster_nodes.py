"""The nodes that a configuration may name without declaring them under `nodes`."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property

from clusterd.model.configuration import Configuration, FencingLevel
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.names import NodeName, is_same_host, short_name


@dataclass(frozen=True)
class ClusterNodes:
    """What is known of the cluster for which a configuration is loaded."""

    members: frozenset[NodeName] | None = frozenset()
    """None if there is no cluster to ask."""
    named: frozenset[NodeName] = frozenset()
    """The nodes that the active configuration refers to; they may have been removed."""

    @classmethod
    def of(cls, members: Iterable[NodeName], active: Configuration) -> "ClusterNodes":
        """Describe a cluster; without members, it does not exist yet."""
        named = (
            each.node
            for each in (*active.constraints, *active.fencing_levels)
            if isinstance(each, Location | RuledLocation | FencingLevel) and each.node
        )
        return cls(frozenset(members) or None, frozenset(named))

    def member_for(self, name: str) -> NodeName | None:
        """Return the only member that `name` can mean, apart from case and domain."""
        if name in (self.members or ()):
            return NodeName(name)
        candidates = self._by_short_name.get(short_name(name), ())
        found = [each for each in candidates if is_same_host(name, each)]
        return found[0] if len(found) == 1 else None

    def was_named(self, name: str) -> bool:
        """Return whether the active configuration refers to this node."""
        return short_name(name) in self._named_short

    @cached_property
    def _by_short_name(self) -> dict[str, list[NodeName]]:
        found: dict[str, list[NodeName]] = {}
        for each in self.members or ():
            found.setdefault(short_name(each), []).append(each)
        return found

    @cached_property
    def _named_short(self) -> frozenset[str]:
        return frozenset(map(short_name, self.named))


DECLARED_ONLY = ClusterNodes()
UNKNOWN_CLUSTER = ClusterNodes(members=None)
