"""Tell where location constraints allow a resource, without running the scheduler."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from clusterd.model.cib import Condition
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Discovery, Location, RuledLocation
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.integers import leading_int
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Role
from clusterd.model.rule_matching import (
    RuleFacts,
    any_of,
    evaluate,
    pattern_matcher,
    with_submatches,
)
from clusterd.model.score import INFINITY


class LocationTarget(NamedTuple):
    """A location constraint, as it applies to one of its resources."""

    location: Location | RuledLocation
    resource: ResourceName
    top: ResourceName
    score: int
    role: Role | None
    submatches: tuple[str, ...]
    when: Condition | None = None
    score_attribute: str | None = None
    """With the submatches filled in."""


def location_targets(configuration: Configuration) -> Iterator[LocationTarget]:
    """Yield each location once for every resource of its tags, sets or pattern."""
    for location in configuration.constraints:
        if not isinstance(location, Location | RuledLocation):
            continue
        ruled = location if isinstance(location, RuledLocation) else None
        when, attribute = (ruled.when, ruled.score_attribute) if ruled else (None, None)
        for name, score, role, submatches in _named(configuration, location):
            scored = attribute and with_submatches(attribute, submatches)
            is_resource = configuration.top_of(name) is not None
            for each in (name,) if is_resource else configuration.members_of(name):
                if (top := configuration.top_of(each)) is not None:
                    yield LocationTarget(
                        location,
                        each,
                        top.name,
                        score or 0,
                        role,
                        submatches,
                        when,
                        scored,
                    )


def _named(
    configuration: Configuration, location: Location | RuledLocation
) -> Iterator[tuple[ResourceName, int | None, Role | None, tuple[str, ...]]]:
    """Yield the resources and tags that a location names, with score and role."""
    score, role = location.score, location.role
    if location.resource is not None:
        yield location.resource, score, role, ()
    if isinstance(location, Location):
        return
    for each in location.sets:
        own = score if each.score is None else each.score
        yield from ((name, own, each.role or role, ()) for name in each.members)
    if location.pattern is None:
        return
    try:
        match = pattern_matcher(location.pattern)
    except ValueError:
        return  # The scheduler ignores the constraint too.
    for top in configuration.resources:
        if (submatches := match(top.name)) is not None:
            yield top.name, score, role, submatches


@IdentityCache
def targets_by_resource(
    configuration: Configuration,
) -> Mapping[ResourceName, Sequence[LocationTarget]]:
    """Return the locations that decide where each top-level resource may start."""
    found: dict[ResourceName, list[LocationTarget]] = {
        top.name: [] for top in configuration.resources
    }
    for each in location_targets(configuration):
        if each.role not in (Role.PROMOTED, Role.STOPPED):
            found[each.top].append(each)
    return found


@IdentityCache
def promotion_targets(
    configuration: Configuration,
) -> Mapping[ResourceName, Sequence[LocationTarget]]:
    """Return the locations for the promoted role of each clone that has some."""
    found: dict[ResourceName, list[LocationTarget]] = {}
    for each in location_targets(configuration):
        if each.role is Role.PROMOTED:
            found.setdefault(each.top, []).append(each)
    return found


def attribute_score(attributes: Mapping[str, str], name: str) -> int | None:
    """Return the score in a node attribute; None if it is missing or no number."""
    return read_score(attributes.get(name, ""))


def read_score(text: str) -> int | None:
    """Return a score that an agent or a tool has written; None if it is no number."""
    return leading_int(text.replace("INFINITY", str(INFINITY)))


class AllowedNodes:
    """The nodes that some locations leave to a resource, for testing many nodes."""

    def __init__(
        self,
        configuration: Configuration,
        targets: Iterable[LocationTarget],
        facts_of: Callable[[NodeName], RuleFacts],
    ) -> None:
        self._is_symmetric = configuration.properties.symmetric
        self._is_exclusive = False
        self._facts_of = facts_of
        self._by_node: dict[str, list[LocationTarget]] = {}
        self._ruled: list[tuple[LocationTarget, Condition]] = []
        for each in targets:
            self._is_exclusive |= each.location.discovery is Discovery.EXCLUSIVE
            if each.location.node is not None:
                self._by_node.setdefault(each.location.node.lower(), []).append(each)
            elif each.when is not None:
                self._ruled.append((each, each.when))

    def allows(self, node: NodeName) -> bool | None:
        """Tell whether the resource can run on the node; None if that depends.

        A ban counts only if its rule is known to pass.
        """
        found = list(self._applying(node))
        if _has_ban(found):
            return False
        if self._is_exclusive:
            found = [e for e in found if e[0].location.discovery is Discovery.EXCLUSIVE]
        elif self._is_symmetric:
            return True
        return any_of([applies for each, applies in found if each.score >= 0])

    def forbids(self, node: NodeName) -> bool:
        """Tell whether a location with the score -INFINITY applies to the node."""
        return _has_ban(self._applying(node))

    def prefers(self, node: NodeName) -> bool:
        """Tell whether a location with a positive score applies to the node."""
        return any(applies and each.score > 0 for each, applies in self._applying(node))

    def scores(self, node: NodeName) -> Iterator[tuple[str, int]]:
        """Yield the name and the highest possible score of each location on a node."""
        for each, applies in self._applying(node):
            if applies:
                yield each.location.name, each.score
            elif applies is None:
                best = INFINITY if each.score_attribute else max(0, each.score)
                yield each.location.name, best

    def _applying(self, node: NodeName) -> Iterator[tuple[LocationTarget, bool | None]]:
        yield from ((each, True) for each in self._by_node.get(node.lower(), ()))
        if not self._ruled:
            return
        facts = self._facts_of(node)
        for each, when in self._ruled:
            passes = evaluate(when, facts, each.submatches)
            if not (passes and each.score_attribute):
                yield each, passes
            elif (
                score := attribute_score(facts.attributes, each.score_attribute)
            ) is None:
                yield each, None
            else:
                yield each._replace(score=score), True


def _has_ban(found: Iterable[tuple[LocationTarget, bool | None]]) -> bool:
    return any(applies and each.score <= -INFINITY for each, applies in found)
