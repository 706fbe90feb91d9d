"""Find the clone instances that still run with outdated parameters."""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.model.format_changes import ROLLOUT_FORMAT
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Clone
from clusterd.model.rollout import OutdatedInstance, primitive_places
from clusterd.model.status import RELOAD_ASKED, RESTART_ASKED
from clusterd.policy.history.digest import DigestMatch
from clusterd.policy.live.context import DecisionContext, base_name
from clusterd.policy.live.started import started_instance
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


@dataclass(frozen=True, slots=True, kw_only=True)
class Candidate:
    """An outdated instance, with the facts that decide its turn."""

    outdated: OutdatedInstance
    parts: tuple[ResourceName, ...]
    """All its primitives, outdated or not."""
    is_promoted: bool
    has_failed: bool
    is_degraded: bool
    obstacle: str
    """Why it cannot be updated now; empty if it can."""


def outdated_clones(context: DecisionContext) -> dict[ResourceName, list[Candidate]]:
    """Return the outdated instances by clone; nothing before log format 2."""
    found: dict[ResourceName, list[Candidate]] = {}
    if context.state.log_format < ROLLOUT_FORMAT:
        return found
    for top in context.world.resources:
        name = ResourceName(top.id)
        if isinstance(context.state.configuration.top_of(name), Clone):
            candidates = list(_candidates(context, top))
            if candidates:
                found[name] = candidates
    return found


def _candidates(context: DecisionContext, clone: Resource) -> Iterator[Candidate]:
    instances = [each for each in clone.children if not each.removed]
    for node in context.world.nodes:
        here = [e for e in instances if any(node in p.active for p in e.leaves())]
        # Without a probe result, an instance may be running although it is not active.
        for instance in instances if clone.unique else (here or instances)[:1]:
            candidate = _candidate(context, instance, node)
            if candidate is not None:
                yield candidate


def _candidate(
    context: DecisionContext, instance: Resource, node: Node
) -> Candidate | None:
    parts = list(instance.leaves())
    matches = {each: _compare(context, each, node) for each in parts}
    changed = [each for each in parts if matches[each] is not DigestMatch.MATCH]
    if not changed:
        return None
    histories = [h for each in parts if (h := context.history(each, node)) is not None]
    first = context.history(changed[0], node)
    assert first is not None, "only a primitive with a history can be outdated"
    outdated = OutdatedInstance(
        node=NodeName(node.name),
        instance=first.instance,
        primitives=tuple(base_name(each) for each in changed),
        is_reload=DigestMatch.RESTART not in matches.values(),
    )
    if not node.online and not _was_outdated(context, outdated):
        return None
    return Candidate(
        outdated=outdated,
        parts=tuple(base_name(each) for each in parts),
        is_promoted=any(each.role is Role.PROMOTED for each in parts),
        has_failed=any(each.failure is not None for each in histories),
        is_degraded=any(e.is_degraded for h in histories for e in h.monitors.values()),
        obstacle=_obstacle(changed, node),
    )


def _compare(context: DecisionContext, leaf: Resource, node: Node) -> DigestMatch:
    """Compare the parameters in use with the configured ones.

    A restart or reload that the operator requested counts as a match: it does not wait.
    """
    started = started_instance(context, leaf, node)
    if started is None or started.digest == RESTART_ASKED:
        return DigestMatch.MATCH
    is_reload = started.match is DigestMatch.MISMATCH
    is_requested = is_reload and started.digest.startswith(RELOAD_ASKED)
    return DigestMatch.MATCH if is_requested else started.match


def _was_outdated(context: DecisionContext, instance: OutdatedInstance) -> bool:
    """Tell whether a rollout has the instance, which then outlasts a node's loss."""
    known = (e for each in context.state.status.rollouts for e in each.outdated)
    return not primitive_places(known).isdisjoint(primitive_places([instance]))


def _obstacle(changed: list[Resource], node: Node) -> str:
    if not node.online or node.unclean:
        return f"{node.name} is not online"
    if node.maintenance:
        return f"{node.name} is in maintenance"
    for leaf in changed:
        if node not in leaf.active:
            return f"{base_name(leaf)} has not been probed on {node.name}"
        if not leaf.managed or leaf.blocked:
            return f"{base_name(leaf)} is not managed on {node.name}"
    return ""
