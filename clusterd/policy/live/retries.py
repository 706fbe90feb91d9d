"""Choose the failed resources to retry, and delay their starts during backoff.

See docs/explanation/failure-recovery.md.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from clusterd.model.backoff import (
    describe_pause,
    is_due,
    is_missing_software,
    is_ready_for_retry,
)
from clusterd.model.cluster import ClusterState
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.reason import Reason
from clusterd.model.result import FailCount
from clusterd.model.score import INFINITY
from clusterd.model.status import Operation, history_key
from clusterd.policy.decide import Decision, decide
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.cib_failures import is_probe_repeated
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.live.operation_builder import build_operation
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource

MAX_TRIALS = 8
"""Extra scheduler runs per plan for single retries, if all together would not do."""

_Change = tuple[str, ResourceName, str]
"""A task, its primitive and its node."""


def pause_reason(context: DecisionContext, action: Action) -> Reason | None:
    """Return why a start has to wait for the end of a pause, or None."""
    leaf, node = action.resource, action.node
    if action.task != "start" or action.pseudo or leaf is None or node is None:
        return None
    count = context.state.status.fail_count(NodeName(node.name), base_name(leaf))
    if count is None or not count.pause:
        return None
    return Reason(text=describe_pause(count))


def due_retries(context: DecisionContext) -> tuple[FailCount, ...]:
    """Return the fail counts whose bans should be lifted now."""
    _, starts = _due(context)
    return tuple(_useful_and_harmless(context, starts))


def due_probes(context: DecisionContext) -> tuple[Operation, ...]:
    """Return the probes to repeat on nodes where software or settings were missing.

    They come from a trial run without those results. The real plan keeps the results,
    and with them the bans; otherwise it would move resources to such a node.
    """
    counts, _ = _due(context)
    if not counts:
        return ()
    keys = {history_key(e.node, history_name(e.instance)) for e in counts}
    state = without_bans(context.state, counts)
    history = {k: v for k, v in state.status.history.items() if k not in keys}
    state = replace(state, status=replace(state.status, history=history))
    trial = DecisionContext(state=state, decision=decide(to_cib(state), state.now_wall))
    probes = (
        build_operation(trial, action)
        for leaf in leaves(trial.world)
        for action in leaf.actions
        if action.is_probe
        and action.node is not None
        and history_key(NodeName(action.node.name), base_name(leaf)) in keys
    )
    return tuple(each for each in probes if each is not None)


def _due(context: DecisionContext) -> tuple[list[FailCount], list[FailCount]]:
    """Return the fail counts that are ready for another probe, and for a start."""
    state = context.state
    ready = [each for each in state.status.fail_counts if is_due(state, each)]
    if not ready or not state.has_quorum:
        return [], []
    instances: dict[ResourceName, list[Resource]] = {}
    for leaf in leaves(context.world):
        instances.setdefault(base_name(leaf), []).append(leaf)
    probes, starts = [], []
    for count in ready:
        name, node = history_name(count.instance), context.world.node(count.node)
        history, known = state.status.of(count.node, name), instances.get(name, [])
        if node is None or not node.online or history is None:
            continue
        if not known or any(each.blocked or not each.managed for each in known):
            continue
        if is_probe_repeated(state, history):
            probes.append(count)  # Also on a forbidden node: it holds up a failover.
        elif not is_ready_for_retry(state, count):
            continue
        elif is_missing_software(history.last):
            probes += [count] if is_allowed(context, known[0], count.node) else []
        elif node.avail and any(map(_has_no_node, known)):
            starts.append(count)
    return probes, starts


def _has_no_node(leaf: Resource) -> bool:
    is_disabled = leaf.meta.get("target-role", "").lower() == "stopped"
    is_down = leaf.assigned_node is None or leaf.next_role is Role.STOPPED
    return is_down and not is_disabled and not leaf.removed


def is_allowed(context: DecisionContext, leaf: Resource, name: NodeName) -> bool:
    """Tell whether the location constraints would let the resource run on a node."""
    node = context.world.node(name)
    constraints = context.state.configuration.constraints
    locations = {e.name for e in constraints if isinstance(e, Location | RuledLocation)}
    return node in leaf.table.scores and not any(
        where is node and score <= -INFINITY and source in locations
        for where, _, score, source in leaf.score_parts
    )


def _useful_and_harmless(
    context: DecisionContext, counts: list[FailCount]
) -> list[FailCount]:
    """Return retries that lead to a start and stop nothing, as a trial run shows.

    A retry may fail again and again, so it must not interrupt a running resource.
    """
    if not counts:
        return []
    planned = set(_changes(context.decision))
    singles = [[each] for each in counts[:MAX_TRIALS]] if len(counts) > 1 else []
    for chosen in (counts, *singles):
        state = without_bans(context.state, chosen)
        added = set(_changes(decide(to_cib(state), state.now_wall))) - planned
        if any(task != "start" for task, _, _ in added):
            continue
        # Lift no other ban: a failed attempt would move the resource's group there.
        useful = [
            e for e in chosen if ("start", history_name(e.instance), e.node) in added
        ]
        if useful or chosen is counts:
            return useful
    return []


def _changes(decision: Decision) -> Iterator[_Change]:
    for synapse in decision.graph.synapses:
        action = synapse.action
        if action.pseudo or action.resource is None or action.node is None:
            continue
        if action.task in ("start", "stop", "demote", "migrate_to"):
            yield action.task, base_name(action.resource), action.node.name


def without_bans(state: ClusterState, counts: Sequence[FailCount]) -> ClusterState:
    """Return the state as it is after the bans of these fail counts are lifted."""
    history = dict(state.status.history)
    for each in counts:
        key = history_key(each.node, history_name(each.instance))
        history[key] = replace(history[key], last_failure=None)
    lifted = set(counts)
    kept = tuple(each for each in state.status.fail_counts if each not in lifted)
    return replace(
        state, status=replace(state.status, history=history, fail_counts=kept)
    )
