"""Tell why an instance of a promotable clone cannot be promoted or is not monitored."""

from collections.abc import Iterable, Iterator
from functools import reduce

from clusterd.model.constraint import Colocation, SetColocation
from clusterd.model.names import NodeName
from clusterd.model.promotion import promotion_score, unmonitored_roles
from clusterd.model.resource import Clone, Resource, Role, names_within, primitives_of
from clusterd.model.score import INFINITY, add_scores
from clusterd.state.activity import promoted_nodes
from clusterd.state.documents import ProblemDocument
from clusterd.state.name_lists import abbreviate
from clusterd.state.promotions import active_instances, is_outdated
from clusterd.state.replicated import Replicated
from clusterd.views.bans import promotion_constraints
from clusterd.views.problem_document import problem


def score_obstacle(state: Replicated, clone: Clone, node: NodeName) -> str:
    """Say why the scores rule out a promotion on `node`; empty if they do not.

    The agent's score and the constraints' are added, as in the scheduler (PLC-119).
    """
    own = promotion_score(clone, state.status.attributes_on(node))
    added = dict(promotion_constraints(clone, node, state))
    base = INFINITY if _has_other_scores(state, clone) else -1 if own is None else own
    if reduce(add_scores, added.values(), base) >= 0:
        return ""
    if negative := [name for name, score in added.items() if score < 0]:
        return f"excluded by constraint {', '.join(negative)}"
    return "no promotion score" if own is None else f"promotion score {own}"


def promotion_obstacles(
    state: Replicated, clone: Clone, nodes: Iterable[NodeName]
) -> str:
    """Say why no instance on `nodes` can be promoted; empty if one can."""
    found: dict[str, list[str]] = {}
    for node in nodes:
        why = score_obstacle(state, clone, node)
        if is_outdated(state, clone.name, node):
            why = "a former primary that may lack data"
        if not why:
            return ""
        found.setdefault(why, []).append(node)
    return "; ".join(f"{abbreviate(where)}: {why}" for why, where in found.items())


def outdated_hint(state: Replicated, clone: Clone) -> str:
    """Say how to get a primary if a former one is running; empty if none is."""
    last = state.status.promotion_of(clone.name)
    running = active_instances(state, clone)
    if last is None or not (nodes := [e for e in last.outdated if e in running]):
        return ""
    return (
        f"bring back the instance on {last.node}, which was promoted last; to lose its"
        f" changes instead: clusterctl move {clone.name} {nodes[-1]}"
        " --override outdated"
    )


def repair_hint(state: Replicated, resource: Resource, failed: list[NodeName]) -> str:
    """Say whose data to keep, if a last or former primary is on a `failed` node."""
    last = state.status.promotion_of(resource.name)
    if last is None or not isinstance(resource, Clone):
        return ""
    if last.node in failed and not promoted_nodes(resource, state):
        return f"{last.node} was promoted last: keep its data, correct its failure"
    for node in failed:
        if node in last.outdated:
            return f"{node} is a former primary: make its data that of a replica"
    return ""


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


def _has_other_scores(state: Replicated, clone: Clone) -> bool:
    """Tell whether the configuration adds scores that only the scheduler computes."""
    configuration, names = state.configuration, names_within(clone)
    attributes = {f"master-{each}" for each in names}
    for node in configuration.nodes:
        if attributes & set(node.attributes).union(*(e.attributes for e in node.rules)):
            return True
    for each in configuration.constraints:
        if isinstance(each, Colocation) and each.score > 0:
            if each.resource in names and each.role is Role.PROMOTED:
                return True
        elif isinstance(each, SetColocation) and any(
            e.role is Role.PROMOTED and names.intersection(e.members) for e in each.sets
        ):
            return True
    return False
