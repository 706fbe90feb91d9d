"""Compute the result of `clusterctl explain`: why a resource runs where it does."""

from collections.abc import Iterator
from dataclasses import asdict, dataclass, is_dataclass
from enum import Enum
from typing import Annotated, TypedDict

from clusterd.analysis.scenario import LiveScenario, Scenario
from clusterd.api.protocol import Json
from clusterd.model.backoff import next_attempt
from clusterd.model.clone_timeouts import deferred_restarts
from clusterd.model.history import HistoryEntry
from clusterd.model.names import InstanceName, history_name
from clusterd.model.result import FailCount
from clusterd.policy.events import NodeEvent
from clusterd.policy.explain.findings import Check, Explanation, InstanceFinding, WhyNot
from clusterd.policy.explain.report import explain, resources_named, why_not
from clusterd.policy.explain.what_if import HypotheticalDecision, WhatIf, WhatIfAnalysis


class WhyNotDocument(TypedDict):
    """All placement checks of one instance on one node.

    `is_there`: it runs on the node. `shall_be_there`: the scheduler assigns it to the
    node. `blocking`: the first check that fails.
    """

    instance: str
    node: str
    is_there: bool
    shall_be_there: bool
    checks: Annotated[Json, tuple[Check, ...]]
    blocking: str | None


class ExplanationDocument(TypedDict):
    """The reasons for a resource's placement.

    `why_not`: the checks on the node given with `--why-not`. `what_if`: the effect of a
    node failing or returning. `changed`: the resource's latest history entry.
    """

    source: str
    at: float
    resource: str
    type: str
    instances: Annotated[Json, tuple[InstanceFinding, ...]]
    why_not: list[WhyNotDocument]
    what_if: Annotated[Json, tuple[WhatIf, ...]]
    changed: Annotated[Json, HistoryEntry | None]


@dataclass(frozen=True, slots=True, kw_only=True)
class PlacementReport:
    """The explanation of one resource's placement."""

    title: str
    at: float
    is_live: bool
    explanation: Explanation
    why_not: tuple[WhyNot, ...]
    """The checks on the node given with `--why-not`."""
    what_if: tuple[WhatIf, ...]
    changed: HistoryEntry | None
    """The resource's latest history entry."""
    recovery: tuple[str, ...] = ()
    """Waiting retries, failed promotions and refused reloads, one sentence each."""


def explain_resource(
    scenario: Scenario, name: str, node: str | None, *, with_what_if: bool
) -> PlacementReport:
    """Explain resource `name`, with its checks on `node` if given.

    `with_what_if` adds the effect of node failures. Raises UnknownObjectError.
    """
    hypothetical = scenario.run_scheduler(()).hypothetical
    decision, describer = hypothetical.decision, hypothetical.describer
    explanation = explain(decision, name, describer)
    checks = () if node is None else why_not(decision, name, node, describer)

    def imagine(event: NodeEvent) -> HypotheticalDecision:
        if isinstance(scenario, LiveScenario):
            return scenario.run_with_retries((event,))
        return scenario.run_scheduler((event,)).hypothetical

    analysis = WhatIfAnalysis(
        decision=decision,
        durations=scenario.durations,
        imagine=imagine,
        describer=describer,
    )
    if isinstance(scenario, LiveScenario) and not scenario.state.has_quorum:
        with_what_if = False  # The unreachable nodes would count as online.
    names = {
        each.base_id
        for top in resources_named(decision.world, name)
        for each in top.leaves()
    }
    return PlacementReport(
        title=scenario.title,
        at=decision.world.now,
        is_live=isinstance(scenario, LiveScenario),
        explanation=explanation,
        why_not=checks,
        what_if=tuple(analysis.analyze(name)) if with_what_if else (),
        changed=_latest_entry(scenario, names),
        recovery=tuple(_recovery(scenario, names)),
    )


def _recovery(scenario: Scenario, names: set[str]) -> Iterator[str]:
    if not isinstance(scenario, LiveScenario):
        return
    state = scenario.state
    deferred = {(each.node, each.name): each.text for each in deferred_restarts(state)}
    for count in state.status.fail_counts:
        name = history_name(count.instance)
        if name not in names:
            continue
        place = f"{name} on {count.node}"
        if why := deferred.get((count.node, name)):
            yield f"{place}: its monitor timed out; {why}"
        elif when := next_attempt(state, count):
            yield f"{place}: {when}"
        elif count.pause and count.restarts:
            yield f"{place}: restarts are delayed by {count.pause:g} s"
        if count.failed_promotions:
            yield f"{place}: {_failed_promotion(scenario, count)}"
    for history in state.status.history.values():
        name, refused = history_name(history.instance), history.refused_reload
        if refused is not None and name in names:
            cause = refused.reason or f"exit {refused.code.value}"
            yield f"{name} on {history.node}: its last reload failed: {cause}"


def _failed_promotion(scenario: LiveScenario, count: FailCount) -> str:
    """Describe a failed promotion, with its cause if the history still has that."""
    task = count.node, history_name(count.instance), "failed", "promote"
    causes = (
        f" ({e.cause})"
        for e in reversed(scenario.history)
        if (e.node, history_name(InstanceName(e.resource)), e.kind, e.operation) == task
    )
    return f"its promotion failed{next(causes, '')}, so other instances are preferred"


def explanation_document(report: PlacementReport) -> ExplanationDocument:
    """Convert a report to its JSON document."""
    explanation = report.explanation
    return {
        "source": report.title,
        "at": report.at,
        "resource": explanation.resource,
        "type": explanation.kind,
        "instances": _to_json(explanation.instances),
        "why_not": [_why_not_document(each) for each in report.why_not],
        "what_if": _to_json(report.what_if),
        "changed": _to_json(report.changed),
    }


def _why_not_document(found: WhyNot) -> WhyNotDocument:
    blocking = found.blocking
    return {
        "instance": found.instance,
        "node": found.node,
        "is_there": found.is_there,
        "shall_be_there": found.shall_be_there,
        "checks": _to_json(found.checks),
        "blocking": None if blocking is None else blocking.subject.value,
    }


def _to_json(value: object) -> Json:
    """Convert dataclasses to dicts and enums to their lower-case names."""
    if is_dataclass(value) and not isinstance(value, type):
        return _to_json(asdict(value))
    match value:
        case Enum():
            return value.name.lower()
        case dict():
            return {str(key): _to_json(each) for key, each in value.items()}
        case list() | tuple():
            return [_to_json(each) for each in value]
        case None | bool() | int() | float() | str():
            return value
        case _:
            raise TypeError(f"cannot convert {value!r} to JSON")


def _latest_entry(scenario: Scenario, names: set[str]) -> HistoryEntry | None:
    """Return the newest history entry about one of these resources."""
    entries = reversed(scenario.history if isinstance(scenario, LiveScenario) else ())
    matching = (e for e in entries if history_name(InstanceName(e.resource)) in names)
    return next(matching, None)
