"""Run the scheduler on a CIB: `decide` and its sequence of phases.

Scheduler rules: OVR-2.
"""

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
"""Above this product of nodes and top-level resources, collect garbage first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """The result of a scheduler run, with the working set that produced it."""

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
    """Compute the transition for a CIB. Equal input gives equal output (OVR-1).

    `now` is in Unix seconds and defaults to the CIB's `execution-date` (INP-2);
    ValueError is raised if neither is given. `trail` records reasons for `explain`.
    `scores` collects the allocation score lines (OUT-50). `sanitized` means that
    passwords may be masked in the CIB, so changes to private parameters are ignored
    (OVR-31).
    """
    when = decision_time(cib, now)
    bans: dict[tuple[str, str], str] = {}
    while True:
        w = World(cib=cib, now=when, trail=trail, sanitized=sanitized)
        w.without_partner, w.score_lines = dict(bans), [] if scores else None
        with deep_recursion(), gc_paused(collect_first=_is_large(cib)):
            decision = run_phases(w, assign_all)
        if len(w.without_partner) == len(bans):
            return decision
        bans = w.without_partner


def run_phases(w: World, place: Callable[[World], None]) -> Decision:
    """Run all scheduler phases; `place` performs the assignment phase."""
    unpack_configuration(w)  # 1-4: options, nodes, resources, tags
    unpack_status(w)  # 5: tickets, node states, histories
    unpack_constraints(w)  # 6: health, constraints
    apply_initial_scores(w)  # 7: locks, locations, stickiness, thresholds
    internal_constraints(w)  # 8: orderings and colocations of every type
    process_changes(w)  # 9: configuration against history
    place(w)  # 10: node assignment and promotion
    process_deferred(w)  # 11: actions, fencing, shutdown
    create_actions(w)
    apply_orderings(w)  # 12: edges, propagation
    graph = build_graph(w)  # 13: transition graph and summary
    # The summary must come last: its lookups assign a node to actions that have none
    # (OUT-56).
    summary = tuple(summarize(w))
    return Decision(world=w, summary=summary, graph=graph)


def _is_large(cib: Cib) -> bool:
    """Return whether two runs' working sets should not be in memory together."""
    return len(cib.nodes) * len(cib.resources) > LARGE_CLUSTER


def decision_time(cib: Cib, now: float | None) -> float:
    """Return `now`, or else the CIB's `execution-date` (INP-2)."""
    if now is not None:
        return now
    written = execution_date(cib)
    if written is None:
        raise ValueError(
            "cannot tell which time to simulate: none was given, and the CIB has no"
            " execution-date attribute"
        )
    return written


def execution_date(cib: Cib) -> float | None:
    """Return the CIB's `execution-date` in Unix seconds, if it has one."""
    seconds = parse_int(cib.get("execution-date"))
    return None if seconds is None else float(seconds)
