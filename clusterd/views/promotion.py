"""Tell why an instance of a promotable clone cannot be promoted or is not monitored."""

from collections.abc import Collection, Iterator
from functools import reduce

from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Colocation
from clusterd.model.data_loss import CommitCopies, commit_copies, data_refusals
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.names import NodeName
from clusterd.model.promotion import score_in, unmonitored_roles
from clusterd.model.resource import Clone, Resource, Role, names_within, primitives_of
from clusterd.model.score import INFINITY, add_scores
from clusterd.state.activity import is_active, is_promoted, promoted_nodes
from clusterd.state.bans import (
    is_banned,
    is_promotion_banned,
    node_attributes,
    promotion_constraints,
)
from clusterd.state.documents import ProblemDocument, WaitDocument
from clusterd.state.name_lists import abbreviate, with_node
from clusterd.state.promotions import active_instances
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import wants_promotion
from clusterd.views.problem_document import problem
from clusterd.views.relations import colocation_pairs

SCORE_HINT = (
    "the agent sets the promotion scores; if this lasts beyond its next monitor, check"
    " the replication"
)


def score_obstacle(
    state: Replicated, clone: Clone, node: NodeName, *, follows: bool = True
) -> str:
    """Say why the scores rule out a promotion on `node`; empty if they do not.

    The agent's score and the constraints' are added, as in the scheduler (PLC-119).
    `follows`: what the primary is colocated with also moves to `node`, if it may.
    """
    own = score_in(clone, node_attributes(state, node))
    added = [
        *dict(promotion_constraints(clone, node, state)).items(),
        *_colocation_scores(state, clone, node, follows=follows),
    ]
    if reduce(add_scores, (e for _, e in added), -1 if own is None else own) >= 0:
        return ""
    if negative := dict.fromkeys(name for name, score in added if score < 0):
        return f"excluded by constraint {', '.join(negative)}"
    return "no promotion score" if own is None else f"promotion score {own}"


def promotion_obstacles(
    state: Replicated,
    clone: Clone,
    nodes: Collection[NodeName],
    *,
    without: Collection[NodeName] = (),
) -> str:
    """Say why no instance on `nodes` is sure to be promoted; empty if one is.

    A resource that the primary is colocated with may move to any of the nodes, so an
    instance that depends on its score suffices only if every other instance does.
    The instances on the nodes `without` are assumed to have failed.
    """
    refusals = data_refusals(state, clone, nodes, without=without)
    last = state.status.promotion_of(clone.name)

    def obstacle(node: NodeName, *, follows: bool) -> str:
        why = score_obstacle(state, clone, node, follows=follows)
        # A negative score is the usual reason why a replica is not known to follow.
        if last and node in refusals and (node in last.outdated or not why):
            return refusals[node].reason
        return why

    if not all(obstacle(node, follows=False) for node in nodes):
        return ""
    found: dict[str, list[str]] = {}
    for node in nodes:
        if why := obstacle(node, follows=True):
            found.setdefault(why, []).append(node)
    return "; ".join(f"{abbreviate(where)}: {why}" for why, where in found.items())


def outdated_hint(state: Replicated, clone: Clone) -> str:
    """Say how to get a primary if instances may lack data; empty if none does.

    The way that keeps every change comes first, and the override second.
    """
    last = state.status.promotion_of(clone.name)
    running = active_instances(state, clone)
    refusals = data_refusals(state, clone, running)
    if last is None or not (refusals or last.outdated):
        return ""
    copies = commit_copies(state, clone, last)
    primary, followers = (
        (copies.primary, copies.followers) if copies else (last.node, ())
    )
    hint = f"bring back the instance on {primary}, which was promoted last"
    if not refusals:
        return "" if primary in running else hint
    if copies and primary in copies.outdated:
        return _restored_hint(clone, copies, running)
    missing = max(each.missing for each in refusals.values())
    needed = len(missing) - (copies.tolerated if copies else 0)
    replicas = [each for each in missing if each in followers]
    if 0 < needed <= len(replicas):
        some = f"{needed} of " if needed < len(replicas) else ""
        hint += f", or on {some}{abbreviate(replicas)}"

    def rank(node: NodeName) -> tuple[bool, bool, int]:
        """Prefer a node that `move` accepts, a replica, and a later primary."""
        age = last.outdated.index(node) if node in last.outdated else len(last.outdated)
        return not score_obstacle(state, clone, node), node in followers, age

    best = max(refusals, key=rank)
    if obstacle := score_obstacle(state, clone, best):
        return (
            f"{hint}; {best} cannot be promoted even with a loss of changes: {obstacle}"
        )
    move = f"clusterctl move {clone.name} {best} --override outdated"
    return f"{hint}; to accept the loss of changes instead: {move}"


def _restored_hint(
    clone: Clone, copies: CommitCopies, running: Collection[NodeName]
) -> str:
    """Say how to get a primary after the last one's data was restored."""
    move = with_node(f"clusterctl move {clone.name} NODE --override outdated", running)
    hint = f"choose the data to continue with, and lose the rest: {move}"
    usable = set(copies.followers).difference(copies.outdated)
    if away := sorted(usable.difference(running)):
        return f"bring back the instance on {abbreviate(away)}; or {hint}"
    return hint


def data_waits(state: Replicated) -> Iterator[WaitDocument]:
    """Yield a wait for each clone whose promotion is held back for lack of data."""
    for last in state.status.promotions:
        clone = state.configuration.top_of(last.clone)
        if not isinstance(clone, Clone) or not wants_promotion(clone, state):
            continue
        running = active_instances(state, clone)
        refusals = data_refusals(state, clone, running)
        if not refusals or any(e in running for e in promoted_nodes(clone, state)):
            continue
        if promotion_obstacles(state, clone, running):
            example = "" if last.node in refusals else f", such as that on {last.node}"
            text = (
                f"an instance with all data{example}, or"
                f" `clusterctl move {clone.name} NODE --override outdated`, for the"
                f" promotion of {clone.name}"
            )
            text = with_node(text, refusals)
            yield {"kind": "confirmation", "node": last.node, "text": text}


def repair_hint(state: Replicated, resource: Resource, failed: list[NodeName]) -> str:
    """Say whose data to keep, if a last or former primary is on a `failed` node."""
    last = state.status.promotion_of(resource.name)
    if last is None or not isinstance(resource, Clone):
        return ""
    if state.status.replication_of(resource.name):
        return ""  # Its agent decides that.
    former = next((node for node in failed if node in last.outdated), None)
    if promoted_nodes(resource, state):
        text = f"{former} is a former primary: make its data that of a replica"
        return text if former else ""
    if last.node in failed:
        return f"{last.node} was promoted last: keep its data, correct its failure"
    text = (
        f"{last.node} was promoted last: bring it back, and keep the data on {former}"
        " until there is a primary"
    )
    return text if former else ""


def replica_problems(
    state: Replicated, reported: Collection[str]
) -> Iterator[ProblemDocument]:
    """Yield a warning for the replicas that their agent rules out beside a primary.

    The `reported` clones cannot fail over at all, which has its own problem. `-inf` is
    left out: `pgsql` gives it to each healthy replica that is not the synchronous one.
    """
    for last in state.status.promotions:
        clone = state.configuration.top_of(last.clone)
        if not isinstance(clone, Clone) or clone.name in reported:
            continue
        running, primaries = (
            active_instances(state, clone),
            promoted_nodes(clone, state),
        )
        if running.keys().isdisjoint(primaries):
            continue
        scores = {
            node: score
            for node in running
            if node not in primaries
            and not is_promotion_banned(clone, node, state)
            and (score := score_in(clone, node_attributes(state, node)) or 0) < 0
            and score > -INFINITY
            and score_obstacle(state, clone, node)
        }
        if scores:
            text = f"{clone.name} runs on {abbreviate(scores)}, but cannot be promoted"
            cause = abbreviate(f"{n}: promotion score {e}" for n, e in scores.items())
            yield problem(
                "replica-unpromotable",
                "warning",
                clone.name,
                f"{text} there",
                cause,
                SCORE_HINT,
            )


def unmonitored_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each running promotable clone with an unmonitored role."""
    for clone in state.configuration.resources:
        if not isinstance(clone, Clone) or not clone.promotable:
            continue
        found = (role for e in primitives_of(clone) for role in unmonitored_roles(e))
        roles = " and ".join(sorted({each.value for each in found}))
        if roles and active_instances(state, clone):
            text = f"failures of {roles} instances of {clone.name} are not detected"
            cause = "it has no monitor with that `role`"
            hint = "add one: clusterctl config edit"
            yield problem(
                "resource-unmonitored", "warning", clone.name, text, cause, hint
            )


def _colocation_scores(
    state: Replicated, clone: Clone, node: NodeName, *, follows: bool
) -> Iterator[tuple[str, int]]:
    """Yield the name and score of each colocation that affects a promotion on `node`.

    With `follows`, a resource that has to leave the primary's node counts as on `node`.
    """
    configuration, names = state.configuration, names_within(clone)
    for each in _promoted_colocations(configuration):
        other = configuration.top_of(each.with_resource)
        if each.resource not in names or other is None or other is clone:
            continue
        places = nodes_in_role(state, other, each.with_role)
        leaves = not set(places).isdisjoint(promoted_nodes(clone, state))
        key = each.node_attribute or "#uname"
        values = {node_attributes(state, place).get(key) for place in places}
        is_there = node_attributes(state, node).get(key) in values
        if follows and leaves and each.score > 0:
            is_there = is_there or not is_banned(other, node, state)
        if is_there:
            yield each.name, each.score
        elif each.score >= INFINITY:
            yield each.name, -INFINITY


@IdentityCache
def _promoted_colocations(configuration: Configuration) -> list[Colocation]:
    pairs = (pair for e in configuration.constraints for pair in colocation_pairs(e))
    return [each for each in pairs if each.role is Role.PROMOTED]


def nodes_in_role(
    state: Replicated, resource: Resource, role: Role | None
) -> list[NodeName]:
    """Return where a resource is active; in `role`, if one is given."""
    status = state.status
    return [
        node
        for part in primitives_of(resource)
        for node in status.nodes_with(part.name)
        if is_active(history := status.of(node, part.name))
        and role is not (Role.UNPROMOTED if is_promoted(history) else Role.PROMOTED)
    ]
