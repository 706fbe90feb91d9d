"""Run the scheduler on a cluster's state, to simulate or explain its decisions.

The input is the live state, a saved one or a CIB file.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from clusterd.analysis.status_text import leaf_resources
from clusterd.api.protocol import Json
from clusterd.model.cib import Cib
from clusterd.model.cluster import ClusterState
from clusterd.model.fencing import FencingState
from clusterd.model.history import HistoryEntry
from clusterd.model.membership import Member
from clusterd.model.names import InstanceName, NodeName, history_name
from clusterd.policy.decide import decide
from clusterd.policy.events import Event
from clusterd.policy.explain.describer import CibDescriber
from clusterd.policy.explain.durations import (
    Durations,
    durations_of_cib,
    durations_of_state,
)
from clusterd.policy.explain.hypothetical import (
    Votes,
    apply_events,
    votes_of,
    witnesses_after,
)
from clusterd.policy.explain.live_describer import LiveDescriber
from clusterd.policy.explain.what_if import HypotheticalDecision
from clusterd.policy.inject import inject
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.retries import due_retries, without_bans
from clusterd.policy.live.rollouts import advance_rollouts
from clusterd.policy.remotes.sampling import sampled
from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import parse_timing
from clusterd.state.documents import StatusDocument
from clusterd.state.held_resources import (
    has_fence_device,
    held_resources,
    leased_resources,
    release_bound,
)
from clusterd.state.replicated import Replicated
from clusterd.state.timing import cluster_timing, takeover_timing
from clusterd.state.unready import describe_unready, unready_standbys, with_assumed_bans
from clusterd.views.failover import failover_conditions
from clusterd.views.lease_end import without_resources
from clusterd.views.pair import without_untested_tiebreaker
from clusterd.wire.codec import from_data


@dataclass(frozen=True, slots=True, kw_only=True)
class ScenarioResult:
    """The scheduler's decision after some events. `votes` is None for a CIB file."""

    hypothetical: HypotheticalDecision
    votes: Votes | None
    state: ClusterState | None = None
    """The live state that the decision is about, with its rollouts up to date."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CibScenario:
    """A CIB file, evaluated at the Unix timestamp `at`."""

    title: str
    cib: Cib
    at: float
    warnings: tuple[str, ...] = ()

    @property
    def durations(self) -> Durations:
        """The operation durations recorded in the CIB's history."""
        return durations_of_cib(self.cib)

    def run_scheduler(
        self, events: Sequence[Event], *, scores: bool = False
    ) -> ScenarioResult:
        """Inject `events` and run the scheduler. Raises UnknownObjectError."""
        cib = inject(self.cib, events, self.at)
        # Saved CIBs often have their passwords removed.
        decision = decide(cib, self.at, scores=scores, sanitized=True)
        found = HypotheticalDecision(decision=decision, describer=CibDescriber())
        return ScenarioResult(hypothetical=found, votes=None)


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveScenario:
    """The state of a clusterd cluster, either current or saved."""

    title: str
    state: ClusterState
    history: tuple[HistoryEntry, ...] = ()
    warnings: tuple[str, ...] = ()
    waits: Mapping[tuple[str, str], float | None] = field(default_factory=dict)
    """See `lease_waits`."""
    unfenceable: frozenset[str] = frozenset()
    """The nodes without a fence device."""
    witnesses: tuple[Member, ...] = ()
    conditions: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """See `failover_conditions`."""

    def with_sample(self, nodes: Iterable[str] = ()) -> "LiveScenario":
        """Return the scenario with `nodes` and a sample of the other remote members."""
        state = sampled(self.state, nodes)
        if state is self.state or state.scope is None or not state.scope.omitted:
            return replace(self, state=state)
        note = (
            f"{state.scope.omitted} remote members are not shown; those that are"
            " represent them"
        )
        return replace(self, state=state, warnings=(*self.warnings, note))

    @property
    def durations(self) -> Durations:
        """The measured operation durations and the lease waits."""
        measured = durations_of_state(self.state, self.history)
        return replace(measured, waits=self.waits, unfenceable=self.unfenceable)

    def run_scheduler(
        self, events: Sequence[Event], *, scores: bool = False
    ) -> ScenarioResult:
        """Inject `events` and run the scheduler. Raises UnknownObjectError."""
        state, cib = apply_events(self.state, events, self.witnesses)
        decision = decide(cib, self.state.now_wall, scores=scores)
        if (advanced := advance_rollouts(state, decision)) is not state:
            status = replace(self.state.status, rollouts=advanced.status.rollouts)
            base = replace(self.state, status=status)
            state, cib = apply_events(base, events, self.witnesses)
            decision = decide(cib, self.state.now_wall, scores=scores)
        describer = LiveDescriber(state, decision, self.conditions)
        found = HypotheticalDecision(decision=decision, describer=describer)
        votes = votes_of(state, witnesses_after(self.witnesses, events))
        return ScenarioResult(hypothetical=found, votes=votes, state=state)

    def run_with_retries(self, events: Sequence[Event]) -> HypotheticalDecision:
        """Run the scheduler, and again without the bans that retries would lift."""
        counts = tuple(replace(e, pause=0.0) for e in self.state.status.fail_counts)
        state = replace(
            self.state, status=replace(self.state.status, fail_counts=counts)
        )
        first = replace(self, state=state).run_scheduler(events)
        assert first.state is not None, "a live scenario returns its state"
        decision = first.hypothetical.decision
        retries = due_retries(DecisionContext(state=first.state, decision=decision))
        if not retries:
            return first.hypothetical
        later = replace(self, state=without_bans(state, retries)).run_scheduler(events)
        return replace(first.hypothetical, after_retries=later.hypothetical)


Scenario = CibScenario | LiveScenario


def scenario_from(
    status: StatusDocument, data: Json, at: float | None = None
) -> LiveScenario:
    """Build a scenario from the results of the API methods `status` and `state`.

    `at` overrides the time.
    """
    replicated = _as_in_status(from_data(Replicated, data), status)
    replicated = without_untested_tiebreaker(replicated)
    unready = unready_standbys(replicated)
    state = with_assumed_bans(replicated, unready).view(
        has_quorum=status["quorum"]["has"],
        now_wall=status["now_wall"] if at is None else at,
    )
    cluster, version = replicated.cluster or "cluster", replicated.version
    stale = (
        f"warning: no quorum: this uses the last known state on {status['node']};"
        " resources shown as running may have stopped or moved. See: clusterctl status"
    )
    return LiveScenario(
        title=f"{cluster}, live state (config v{version})",
        state=state,
        history=replicated.history,
        warnings=tuple(f"warning: {each}" for each in describe_unready(unready))
        if state.has_quorum
        else (stale,),
        witnesses=tuple(each for each in replicated.members if each.is_witness),
        conditions=failover_conditions(replicated),
        # An older daemon does not report its timing profile.
        waits=lease_waits(replicated, status.get("timing", "")),
        unfenceable=frozenset(
            e.name for e in replicated.hosts if not has_fence_device(replicated, e.name)
        ),
    )


def _as_in_status(state: Replicated, status: StatusDocument) -> Replicated:
    """Leave out what the responding node has stopped because its lease ended."""
    node = NodeName(status["node"])
    leases = (each["lease"] for each in status["nodes"])
    if status["quorum"]["has"] or any(each and each["valid"] for each in leases):
        return state
    shown = (e for e in leaf_resources(status["resources"]) if node in e["nodes"])
    running = {history_name(InstanceName(each["name"])) for each in shown}
    ended = leased_resources(state, node).keys() - running
    return without_resources(state, node, ended)


def lease_waits(state: Replicated, timing: str) -> dict[tuple[str, str], float | None]:
    """Return the failover delay in seconds for each (node, resource).

    It is the time from the loss of the node until the lease has expired, or until the
    node is fenced if its last fencing was faster. None: only fencing releases the
    resource, and it has never been timed. The result is empty without a timing profile.
    """
    if not timing:
        return {}
    in_force = cluster_timing(state, parse_timing(timing)).in_force
    waits: dict[tuple[str, str], float | None] = {}
    for member in state.members:
        profile = takeover_timing(state, member, in_force)
        fenced = _last_fencing_duration(state, member.name)
        by_fencing = [] if fenced is None else [profile.evicts_after + fenced]
        leased = leased_resources(state, member.name)
        for name, release in held_resources(state, member.name).items():
            bound = release_bound(state, member, release) if name in leased else None
            by_lease = [] if bound is None else [takeover_wait(profile, bound)]
            waits[member.name, name] = min((*by_fencing, *by_lease), default=None)
    return waits


def _last_fencing_duration(state: Replicated, node: NodeName) -> float | None:
    """Return how long the node's last fencing took, if it has a fence device."""
    if not has_fence_device(state, node):
        return None
    times = (
        each.ended_wall - each.began_wall
        for each in reversed(state.fencings)
        if each.target == node
        and each.stops_resources
        and each.state is FencingState.SUCCEEDED
    )
    return next(times, None)
