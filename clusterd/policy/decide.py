"""The scheduler: from a CIB to what shall be done. The table of contents (OVR-2)."""

from collections.abc import Callable
from dataclasses import dataclass

from clusterd.model.cib import Cib
from clusterd.policy.act.schedule import create_actions
from clusterd.policy.assign.assignment import assign_all
from clusterd.policy.assign.initial_scores import apply_initial_scores
from clusterd.policy.history.config_changes import process_changes, process_deferred
from clusterd.policy.history.status import unpack_status
from clusterd.policy.interpreter import deep_recursion, gc_paused
from clusterd.policy.order.apply import apply_orderings
from clusterd.policy.order.internal import internal_constraints
from clusterd.policy.output.graph import Graph, build_graph
from clusterd.policy.output.summary import summarize
from clusterd.policy.output.summary_line import Line
from clusterd.policy.unpack.configuration import (
    unpack_configuration,
    unpack_constraints,
)
from clusterd.policy.unpack.values import parse_int
from clusterd.policy.world.world import World

LARGE_CLUSTER = 5_000
"""Nodes times top-level resources: from here on a decision is worth a collection."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """What was decided, and the working memory it was decided in."""

    world: World
    summary: tuple[Line, ...]
    graph: Graph


def decide(
    cib: Cib,
    now: float | None = None,
    *,
    trail: bool = True,
    scores: bool = False,
    sanitized: bool = False,
) -> Decision:
    """Decide what shall be done. Pure: equal input, equal output (OVR-1).

    `now`: seconds since 1970; the CIB's own `execution-date` if None (INP-2).
    `trail`: collect why; `scores`: collect the lines of OUT-50; `sanitized`: the CIB
    may have been stripped of passwords, so changes of private parameters do not count
    (OVR-31).
    Raises ValueError if it is nowhere said when "now" is.
    """
    w = World(cib=cib, now=decision_time(cib, now), trail=trail, sanitized=sanitized)
    w.score_lines = [] if scores else None
    with deep_recursion(), gc_paused(collect_first=_is_large(cib)):
        return run_phases(w, assign_all)


def run_phases(w: World, place: Callable[[World], None]) -> Decision:
    """Go through the phases; `place` assigns the resources (10)."""
    unpack_configuration(w)  # 1-4: options, nodes, resources, tags
    unpack_status(w)  # 5: tickets, node states, histories
    unpack_constraints(w)  # 6: health, constraints
    apply_initial_scores(w)  # 7: locks, locations, stickiness, thresholds
    internal_constraints(w)  # 8: orderings and colocations of every type
    process_changes(w)  # 9: configuration against history
    place(w)  # 10: places and promotions
    process_deferred(w)  # 11: actions, fencing, shutdown
    create_actions(w)
    apply_orderings(w)  # 12: edges, propagation
    graph = build_graph(w)  # 13: the graph, and what is said about it
    # Not earlier: its look-ups give actions without a node one (OUT-56).
    summary = tuple(summarize(w))
    return Decision(world=w, summary=summary, graph=graph)


def _is_large(cib: Cib) -> bool:
    """Tell whether a decision takes so much memory that two would be too many."""
    return len(cib.nodes) * len(cib.resources) > LARGE_CLUSTER


def decision_time(cib: Cib, now: float | None) -> float:
    """Return the time of the decision (INP-2). A pure room has no clock."""
    if now is not None:
        return now
    written = execution_date(cib)
    if written is None:
        raise ValueError("neither `now` nor the CIB's execution-date is given")
    return written


def execution_date(cib: Cib) -> float | None:
    """Return when the CIB itself says it is, in seconds since 1970, if it does."""
    seconds = parse_int(cib.get("execution-date"))
    return None if seconds is None else float(seconds)
