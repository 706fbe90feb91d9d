"""Read location constraints and apply their scores.

Scheduler rules: INP-108, PLC-15..19.
"""

from collections.abc import Iterator, Sequence

from clusterd.model.cib import CibConstraint, Rule
from clusterd.model.rule_matching import pattern_matcher, with_submatches
from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.unpack.lookup import find_referenced, named_members
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.unpack.rules import rules_pass
from clusterd.policy.unpack.values import parse_role, parse_score, valid_score
from clusterd.policy.world.constraint import Location
from clusterd.policy.world.enums import ProbeMode, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.world import World

_PROBE_MODES = {each.name.lower(): each for each in ProbeMode}


def unpack_location(w: World, constraint: CibConstraint) -> None:
    """Read one `rsc_location`. Raises ValueError if it is invalid (INP-108)."""
    if constraint.sets:
        for each in constraint.sets:
            for member in each.members:
                _constrain_named(
                    w, constraint, member, each.get("role"), each.get("score")
                )
        return
    name, pattern = constraint.get("rsc"), constraint.get("rsc-pattern")
    if name is not None:
        _constrain_named(w, constraint, name, None, None)
    if pattern is not None:
        for resource, submatches in match_resources(w, pattern):
            _constrain(w, constraint, resource, submatches=submatches)


def _constrain_named(
    w: World, constraint: CibConstraint, name: str, role: str | None, score: str | None
) -> None:
    """Constrain a resource, or every member of a template or tag (INP-107).

    An unknown name raises ValueError; members before it stay constrained.
    """
    for member in named_members(w, name) or (name,):
        resource = find_referenced(w, member)
        if resource is None:
            raise ValueError(f"there is no resource {member}")
        _constrain(w, constraint, resource, role=role, score=score)


def _constrain(
    w: World,
    constraint: CibConstraint,
    resource: Resource,
    *,
    role: str | None = None,
    score: str | None = None,
    submatches: Sequence[str] = (),
) -> None:
    """Create the constraint for one resource: by node and score, or by rule."""
    mode = _PROBE_MODES.get(
        constraint.get("resource-discovery") or "always", ProbeMode.ALWAYS
    )
    node_name = constraint.get("node")
    score = score or constraint.get("score")
    if node_name is not None and score is not None:
        node = w.node(node_name)
        if node is None:
            return
        wanted = parse_role(role or constraint.get("role"))
        entry = (node, parse_score(w, score))
        add_location(w, constraint.id, resource, wanted, mode, [entry])
    elif constraint.rule is not None:
        rule = constraint.rule
        wanted = parse_role(role or rule.role)
        entries = _rule_scores(w, rule, resource, submatches, score)
        add_location(w, constraint.id, resource, wanted, mode, entries)


def _rule_scores(
    w: World,
    rule: Rule,
    resource: Resource,
    submatches: Sequence[str],
    override: str | None,
) -> list[tuple[Node, int]]:
    """Return the nodes whose attributes pass, with their scores (INP-109)."""
    entries: list[tuple[Node, int]] = []
    for node in w.nodes:
        if rules_pass(
            w,
            (rule,),
            node=node,
            resource=resource,
            params=parameters(w, resource, node),
            submatches=submatches,
        ):
            score = _rule_score(w, rule, node, submatches, override)
            if score is not None:
                entries.append((node, score))
    return entries


def _rule_score(
    w: World, rule: Rule, node: Node, submatches: Sequence[str], override: str | None
) -> int | None:
    """Return the rule's `score` or `score-attribute` value; None skips the node."""
    if rule.score_attribute is None or override is not None:
        return parse_score(w, override or rule.score)
    name = with_submatches(rule.score_attribute, submatches)
    return valid_score(w, node.attributes.get(name))


def match_resources(
    w: World, pattern: str
) -> Iterator[tuple[Resource, tuple[str, ...]]]:
    """Yield the top-level resources matching `rsc-pattern`, with submatches.

    A leading "!" inverts the match. Raises ValueError for an invalid regular
    expression.
    """
    match = pattern_matcher(pattern)
    for resource in w.resources:
        if (submatches := match(resource.id)) is not None:
            yield resource, submatches


def add_location(
    w: World,
    name: str,
    resource: Resource,
    role: Role,
    probe_mode: ProbeMode,
    scores: list[tuple[Node, int]],
) -> None:
    """Create a location constraint; only Promoted and Stopped filter (PLC-15)."""
    if role in (Role.STARTED, Role.UNPROMOTED):
        role = Role.UNKNOWN
    if probe_mode is ProbeMode.EXCLUSIVE:
        resource.exclusive_probes = True
    location = Location(name, resource, role, probe_mode, scores)
    resource.locations.append(location)
    w.locations.append(location)


def apply_location(w: World, resource: Resource, location: Location) -> None:
    """Add a constraint's scores to the tables it concerns (PLC-18, PLC-19)."""
    _apply_to_table(w, resource, location)
    if resource.is_group:
        _apply_to_members(w, resource, location)
    elif resource.is_clone:
        for instance in resource.children:
            apply_location(w, instance, location)
    elif resource.is_bundle:
        _apply_to_parts(w, resource, location)


def _apply_to_table(w: World, resource: Resource, location: Location) -> None:
    """Add the scores; a missing entry starts at exactly the score (PLC-17).

    A constraint for a role other than the next role is skipped (PLC-16).
    """
    if location.role is not Role.UNKNOWN and location.role != resource.next_role:
        return
    table = resource.table
    for node, score in location.scores:
        old = table.scores.get(node)
        if old is None:
            table.add_node(node)
        table.scores[node] = score if old is None else add_scores(old, score)
        if location.probe_mode > table.mode(node):
            table.modes[node] = location.probe_mode
            if location.probe_mode is ProbeMode.EXCLUSIVE:
                resource.exclusive_probes = True
        if w.trail and score != 0:
            what = Label("banned here" if score <= -INFINITY else "location", "PLC-16")
            resource.score_parts.append((node, what, score, location.id))


def _apply_to_members(w: World, group: Resource, location: Location) -> None:
    """PLC-18: the first member carries the scores of a colocated group."""
    later = location
    if group.collocated:
        later = Location(
            location.id,
            location.resource,
            location.role,
            location.probe_mode,
            [(node, 0) for node, _ in location.scores],
        )
    for index, member in enumerate(group.children):
        apply_location(w, member, location if index == 0 else later)


def _apply_to_parts(w: World, bundle: Resource, location: Location) -> None:
    """Apply to containers and IPs; for Promoted, also to the clone (PLC-19)."""
    for replica in bundle.replicas:
        apply_location(w, replica.container, location)
        if replica.ip is not None:
            apply_location(w, replica.ip, location)
    inside = bundle.bundled_clone
    if inside is not None and location.role is Role.PROMOTED:
        apply_location(w, inside, location)
        inside.locations.append(location)
