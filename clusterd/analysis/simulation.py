"""Simulate events on a scenario and describe the resulting transition as JSON."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple, NotRequired, TypedDict, assert_never

from clusterd.analysis.documents import BreakDocument, ReplayDocument
from clusterd.analysis.scenario import Scenario, ScenarioResult
from clusterd.analysis.simulation_steps import (
    StepDocument,
    build_steps,
    format_blocked_step,
    is_step,
)
from clusterd.model.names import NodeName
from clusterd.policy.decide import Decision
from clusterd.policy.events import (
    ClearHistoryEvent,
    Event,
    NodeChange,
    NodeEvent,
    OperationEvent,
    QuorumEvent,
    TicketChange,
    TicketEvent,
)
from clusterd.policy.explain.describer import Describer
from clusterd.policy.explain.hypothetical import Votes
from clusterd.policy.explain.injected_failures import failing_actions
from clusterd.policy.explain.timeline import (
    Interruption,
    Timeline,
    interruptions,
    simulate_execution,
    timeline,
)
from clusterd.policy.output.locations import (
    Locations,
    current_locations,
    locations_after,
)
from clusterd.policy.output.result_events import result_events, takes_node_down
from clusterd.policy.output.summary_line import Line, NodeLine, role_name, texts
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


class NodeStateDocument(TypedDict):
    """A node's state before and after the transition."""

    name: str
    kind: str
    state: str
    after: str


class PlaceDocument(TypedDict):
    """A primitive's or instance's placement before and after, as [role, node] pairs."""

    resource: str
    agent: str
    note: str
    now: list[list[str]]
    after: list[list[str]]


class VotesDocument(TypedDict):
    """The votes left after the events. `to_spare`: how many more may be lost."""

    present: int
    expected: int
    to_spare: int


class SimulationDocument(TypedDict):
    """The result of one simulation.

    `stuck`: actions that are blocked or would never run. `replay`: present only for a
    saved input.
    """

    file: str
    at: float
    events: list[str]
    quorate: bool
    votes: VotesDocument | None
    nodes: list[NodeStateDocument]
    resources: list[PlaceDocument]
    summary: list[str]
    steps: list[StepDocument]
    interruptions: list[BreakDocument]
    stuck: list[str]
    recheck_at: float | None
    warnings: list[str]
    replay: NotRequired[ReplayDocument]


class Simulation(NamedTuple):
    """A scenario, the injected events and the scheduler's decision."""

    scenario: Scenario
    events: tuple[Event, ...]
    result: ScenarioResult
    codes: Mapping[Action, int]
    """The exit codes of the operations that are made to fail."""

    @property
    def decision(self) -> Decision:
        """The scheduler's decision."""
        return self.result.hypothetical.decision


def run_simulation(
    scenario: Scenario, events: Sequence[Event], *, scores: bool = False
) -> Simulation:
    """Run the scheduler after injecting `events`. Raises UnknownObjectError."""
    return Simulation(
        scenario, tuple(events), scenario.run_scheduler(events, scores=scores), {}
    )


def run_with_failures(
    scenario: Scenario, events: Sequence[Event], failures: Sequence[OperationEvent]
) -> tuple[Simulation, Simulation]:
    """Simulate a transition in which `failures` occur, and the next transition.

    Raises UnknownObjectError.
    """
    first = run_simulation(scenario, events)
    decision, describer = first.decision, first.result.hypothetical.describer
    codes = failing_actions(decision, describer, failures)
    execution = simulate_execution(decision, describer, codes.keys())
    fired = [each.action for each in execution.fired]
    later = scenario.run_scheduler((*events, *result_events(fired, codes)))
    return first._replace(codes=codes), Simulation(scenario, tuple(failures), later, {})


def simulation_document(simulation: Simulation) -> SimulationDocument:
    """Convert a simulation to its JSON document."""
    decision, describer = simulation.decision, simulation.result.hypothetical.describer
    world = decision.world
    execution = simulate_execution(decision, describer, simulation.codes.keys())
    done = [each.action for each in execution.done]
    before = current_locations(world)
    after = locations_after(before, done)
    times = timeline(execution, simulation.scenario.durations)
    stuck = (each.action for each in execution.stuck if is_step(each.action))
    nodes = [_node(node, done, after) for node in world.nodes]
    return SimulationDocument(
        file=simulation.scenario.title,
        at=world.now,
        events=list(map(format_event, simulation.events)),
        quorate=world.quorate,
        votes=_votes(simulation.result.votes),
        nodes=nodes,
        resources=[
            _placement(leaf, before, after, describer)
            for leaf in before
            if leaf.active or not leaf.removed
        ],
        summary=_summary_texts(
            [
                _with_display_name(each, world, describer)
                for each in decision.summary
                if _takes_effect(each, simulation, done)
            ],
            describer,
            times,
        ),
        steps=build_steps(execution, times, describer, simulation.codes),
        # After a failure, only the next transition ends the interruptions.
        interruptions=[]
        if execution.failed
        else [
            _interruption(
                _with_downtime(
                    _with_omitted(each, simulation, done), times, before, after
                ),
                describer,
            )
            for each in interruptions(times, before, after)
        ],
        stuck=[
            *(format_blocked_step(each, describer) for each in stuck),
            *describer.blocked_actions(),
        ],
        recheck_at=world.recheck,
        warnings=[*simulation.scenario.warnings, *world.notices],
    )


_EVENT_TEXTS = {
    NodeChange.UP: "joins",
    NodeChange.DOWN: "is powered off",
    NodeChange.FAIL: "is lost (state unknown)",
    NodeChange.DRAIN: "is drained",
    TicketChange.GRANT: "is granted",
    TicketChange.REVOKE: "is revoked",
    TicketChange.STANDBY: "is put in standby",
}


def format_event(event: Event) -> str:
    """Describe an event for the user."""
    match event:
        case NodeEvent(change=change, node=node):
            return f"{node} {_EVENT_TEXTS[change]}"
        case TicketEvent(change=change, ticket=ticket):
            return f"ticket {ticket} {_EVENT_TEXTS[change]}"
        case QuorumEvent(quorate=quorate):
            return "quorum is gained" if quorate else "quorum is lost"
        case OperationEvent(resource=resource, task=task, node=node, code=code):
            return f"{task} of {resource} on {node} ends with exit code {code}"
        case ClearHistoryEvent(scope=memory, resource=resource, node=node):
            return f"history of {resource} on {node} is cleared ({memory.value})"
        case _:
            assert_never(event)


def _takes_effect(
    summary: Line, simulation: Simulation, done: Sequence[Action]
) -> bool:
    """Return whether a summary line applies; a live cluster needs quorum to act."""
    if simulation.decision.world.quorate or simulation.result.votes is None:
        return True
    named = {each.resource.id for each in done if each.resource is not None}
    return isinstance(summary, NodeLine) or summary.resource in named


def _summary_texts(
    lines: Sequence[Line], describer: Describer, times: Timeline
) -> list[str]:
    """Return the lines as text; without a fence device, a fencing is only a wait."""
    manual = {node for each in times.values() for node in each.confirmations}

    def fencing(node: str, text: str) -> str:
        wait = f"Wait for the lease of {node} to end"
        if node in manual:
            return f"{wait}, and for `clusterctl node confirm-off {node}`"
        return text if describer.has_fencing() else wait

    return [
        fencing(each.node, text) if isinstance(each, NodeLine) and each.mode else text
        for each, text in zip(lines, texts(lines), strict=True)
    ]


def _with_display_name(summary: Line, world: World, describer: Describer) -> Line:
    """Return a summary line with the user-facing resource name."""
    if isinstance(summary, NodeLine) or summary.resource not in world.by_id:
        return summary
    return replace(summary, resource=describer.name(world.by_id[summary.resource]))


def _votes(votes: Votes | None) -> VotesDocument | None:
    if votes is None:
        return None
    return VotesDocument(
        present=votes.present, expected=votes.expected, to_spare=votes.to_spare
    )


def _interruption(found: Interruption, describer: Describer) -> BreakDocument:
    document = BreakDocument(
        resource=describer.name(found.resource),
        seconds=found.seconds,
        measured=found.is_known,
        staying=found.staying,
        copies=found.copies,
        promoted=found.counts_promoted,
        outage=found.is_outage,
    )
    if found.confirmations:
        document["confirm_off"] = sorted(found.confirmations)
    return document


def _with_omitted(
    found: Interruption, simulation: Simulation, done: Sequence[Action]
) -> Interruption:
    """Count a clone's instances on the remote members that the sample represents."""
    state = simulation.result.state
    if state is None or state.scope is None or not found.copies:
        return found
    leaves = set(found.resource.leaves())
    counts = {
        node: state.scope.represented.get(NodeName(node.name), 0)
        for leaf in leaves
        if leaf.role is Role.PROMOTED or not found.counts_promoted
        for node in leaf.active
    }
    downs = (each for each in done if each.task in ("stop", "demote"))
    stopped = {each.node for each in downs if each.resource in leaves}
    # In a rollout, only the member that is shown restarts now.
    is_rolling = any(each.current for each in state.status.rollouts)
    omitted = sum(n for node, n in counts.items() if is_rolling or node not in stopped)
    staying = found.staying + omitted
    return replace(
        found,
        copies=found.copies + sum(counts.values()),
        staying=staying,
        seconds=0.0 if staying else None,
        is_outage=not staying,
    )


def _with_downtime(
    found: Interruption, times: Timeline, before: Locations, after: Locations
) -> Interruption:
    """Time a clone's outage: from its last serving instance to its first new one."""
    if not found.copies or found.staying:
        return found
    clone = found.resource
    # A cloned group serves while its last member runs.
    last = [each.base_id for each in clone.leaves() if each in before][-1]
    leaves = {e for e in clone.leaves() if e.base_id == last or e.parent is clone}
    up, down = ("promote", "demote") if found.counts_promoted else ("start", "stop")
    steps = [(e, span) for e, span in times.items() if e.resource in leaves]
    kept = {(leaf, node) for leaf in leaves for node in after.get(leaf, ())}
    ups = [s for e, s in steps if e.task == up and (e.resource, e.node) in kept]
    if not ups:
        return found
    downs = [s.begin for e, s in steps if e.task == down and not e.pseudo]
    first = min(ups, key=lambda each: (bool(each.confirmations), each.end))
    seconds = max(0.0, first.end - max(downs, default=0.0))
    return replace(
        found,
        seconds=seconds,
        is_known=first.is_known,
        confirmations=first.confirmations,
    )


def _node(node: Node, done: Sequence[Action], after: Locations) -> NodeStateDocument:
    state = _node_state(node)
    return NodeStateDocument(
        name=node.name,
        kind="guest" if node.is_guest else node.kind.value,
        state=state,
        after=_state_after(node, state, done, after),
    )


def _state_after(
    node: Node, state: str, done: Sequence[Action], after: Locations
) -> str:
    """Return the node's final state; a remote node follows its connection resource."""
    if node.connection in after:
        connected = bool(after[node.connection])
        if not connected:
            return "offline"
        return state if state != "offline" and not node.unclean else "online"
    off = any(each.node is node and takes_node_down(each) for each in done)
    return "offline" if off else state


def _node_state(node: Node) -> str:
    if node.unclean:
        return "unclean (online)" if node.online else "unclean (offline)"
    if node.pending:
        return "pending"
    if not node.online:
        return "offline"
    flags = (
        (node.maintenance, "maintenance"),
        (node.shutdown, "shutting down"),
        (node.standby_onfail, "standby (a failure)"),
        (node.standby, "standby"),
    )
    return next((word for is_set, word in flags if is_set), "online")


def _placement(
    leaf: Resource, before: Locations, after: Locations, describer: Describer
) -> PlaceDocument:
    return PlaceDocument(
        resource=describer.name(leaf),
        agent=":".join(p for p in (leaf.standard, leaf.provider, leaf.type) if p),
        note=_note(leaf),
        now=[[role_name(role), node.name] for node, role in before[leaf].items()],
        after=[[role_name(role), node.name] for node, role in after[leaf].items()],
    )


def _note(leaf: Resource) -> str:
    flags = (
        (leaf.removed, "removed from the configuration"),
        (leaf.failed, "failed"),
        (leaf.blocked, "blocked"),
        (leaf.in_maintenance, "maintenance"),
        (not leaf.managed and not leaf.blocked, "unmanaged"),
    )
    return ", ".join(word for is_set, word in flags if is_set)
