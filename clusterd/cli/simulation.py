"""What would happen, decided here: in a file, in the live cluster, in a saved one."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple, NotRequired, TypedDict

from clusterd.cli.render.outlook import BreakDocument
from clusterd.cli.replay import ReplayDocument
from clusterd.cli.scene import Scene, View
from clusterd.cli.simulated_events import event_text
from clusterd.cli.simulated_steps import (
    StepDocument,
    is_step,
    steps_of,
    waiting_text,
)
from clusterd.policy.decide import Decision
from clusterd.policy.events import Event, OperationEvent
from clusterd.policy.explain.describer import Describer
from clusterd.policy.explain.hypothetical import Votes
from clusterd.policy.explain.injected_failures import failing_actions
from clusterd.policy.explain.timeline import (
    Interruption,
    interruptions,
    simulate_execution,
    timeline,
)
from clusterd.policy.output.locations import (
    Locations,
    current_locations,
    locations_after,
)
from clusterd.policy.output.result_events import result_events
from clusterd.policy.output.summary_line import Line, NodeLine, role_name, texts
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


class NodeStateDocument(TypedDict):
    """A node before and after."""

    name: str
    kind: str
    state: str
    after: str


class PlaceDocument(TypedDict):
    """Where one primitive or instance is and will be: [role, node] each."""

    resource: str
    agent: str
    note: str
    now: list[list[str]]
    after: list[list[str]]


class VotesDocument(TypedDict):
    """Who could vote after the events, and how many more may fail."""

    present: int
    expected: int
    to_spare: int


class SimulationDocument(TypedDict):
    """What one scene comes to. `stuck`: what would wait for ever, or is held up.

    `replay` only of a saved input.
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
    """A scene, what happened in it, and what was decided then."""

    scene: Scene
    events: tuple[Event, ...]
    view: View
    codes: Mapping[Action, int]
    """Operations of the transition that fail, with their exit codes."""

    @property
    def decision(self) -> Decision:
        """Return what was decided."""
        return self.view.imagined.decision


def simulate(
    scene: Scene, events: Sequence[Event], *, scores: bool = False
) -> Simulation:
    """Decide about `scene` after `events`. Raises NoSuchThing."""
    return Simulation(scene, tuple(events), scene.after(events, scores=scores), {})


def simulate_failing(
    scene: Scene, events: Sequence[Event], failures: Sequence[OperationEvent]
) -> tuple[Simulation, Simulation]:
    """Decide after `events`, and again after that plan met `failures`.

    Raises NoSuchThing.
    """
    first = simulate(scene, events)
    decision, words = first.decision, first.view.imagined.describer
    codes = failing_actions(decision, words, failures)
    execution = simulate_execution(decision, words, codes.keys())
    fired = [each.action for each in execution.fired]
    later = scene.after((*events, *result_events(fired, codes)))
    return first._replace(codes=codes), Simulation(scene, tuple(failures), later, {})


def simulation_document(simulation: Simulation) -> SimulationDocument:
    """Return what a program needs to know about `simulation`."""
    decision, words = simulation.decision, simulation.view.imagined.describer
    w = decision.world
    execution = simulate_execution(decision, words, simulation.codes.keys())
    done = [each.action for each in execution.done]
    before = current_locations(w)
    after = locations_after(before, done)
    times = timeline(execution, simulation.scene.durations)
    stuck = (each.action for each in execution.stuck if is_step(each.action))
    nodes = [_node(node, done, after) for node in w.nodes]
    return SimulationDocument(
        file=simulation.scene.title,
        at=w.now,
        events=list(map(event_text, simulation.events)),
        quorate=w.quorate,
        votes=_votes(simulation.view.votes),
        nodes=nodes,
        resources=[
            _place(leaf, before, after, words) for leaf in before if _told(leaf)
        ],
        summary=texts(
            [
                _renamed(each, w, words)
                for each in decision.summary
                if _is_so(each, simulation, done)
            ]
        ),
        steps=steps_of(execution, times, words, simulation.codes),
        # After a failure it is the next transition that ends them.
        interruptions=[]
        if execution.failed
        else [
            _interruption(each, words) for each in interruptions(times, before, after)
        ],
        stuck=[
            *(waiting_text(each, words) for each in stuck),
            *words.blocked_actions(),
        ],
        recheck_at=w.recheck,
        warnings=[*simulation.scene.warnings, *w.notices],
    )


def _is_so(told: Line, simulation: Simulation, done: Sequence[Action]) -> bool:
    """Tell whether a change happens: in a live cluster nobody acts without quorum."""
    if simulation.decision.world.quorate or simulation.view.votes is None:
        return True
    named = {each.resource.id for each in done if each.resource is not None}
    return isinstance(told, NodeLine) or told.resource in named


def _renamed(told: Line, w: World, words: Describer) -> Line:
    """Return a line of the summary with the words people know."""
    if isinstance(told, NodeLine):
        return replace(told, mode=told.mode and words.fence_mode(told.mode))
    if told.resource not in w.by_id:
        return told
    return replace(told, resource=words.name(w.by_id[told.resource]))


def _votes(votes: Votes | None) -> VotesDocument | None:
    if votes is None:
        return None
    return VotesDocument(
        present=votes.present, expected=votes.expected, to_spare=votes.to_spare
    )


def _interruption(found: Interruption, words: Describer) -> BreakDocument:
    return BreakDocument(
        resource=words.name(found.resource),
        seconds=found.seconds,
        measured=found.is_known,
        staying=found.staying,
        copies=found.copies,
    )


def _told(leaf: Resource) -> bool:
    """Tell whether people know the resource: what was removed and is gone is not."""
    return not leaf.removed or bool(leaf.active)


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
    """Return what it will be: a node behind a connection is as good as that."""
    if node.connection in after:
        connected = bool(after[node.connection])
        if not connected:
            return "offline"
        return state if state != "offline" and not node.unclean else "online"
    off = any(each.node is node and _switches_off(each) for each in done)
    return "offline" if off else state


def _switches_off(action: Action) -> bool:
    if action.task == "do_shutdown":
        return True
    return action.task == "stonith" and action.fence_mode != "on"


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


def _place(
    leaf: Resource, before: Locations, after: Locations, words: Describer
) -> PlaceDocument:
    return PlaceDocument(
        resource=words.name(leaf),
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
