"""Why a resource is where it is, of whatever is looked at: data for both readers."""

from collections.abc import Iterator
from dataclasses import asdict, dataclass, is_dataclass
from enum import Enum
from typing import Annotated, TypedDict

from clusterd.api.protocol import Json
from clusterd.cli.scene import LiveScene, Scene
from clusterd.model.history import HistoryEntry
from clusterd.model.names import InstanceName, history_name
from clusterd.policy.events import NodeEvent
from clusterd.policy.explain.findings import Check, Explanation, InstanceFinding, WhyNot
from clusterd.policy.explain.report import explain, resources_named, why_not
from clusterd.policy.explain.what_if import HypotheticalDecision, WhatIf, WhatIfAnalysis


class WhyNotDocument(TypedDict):
    """Every check of one instance on one node; `blocking`: the first that fails."""

    instance: str
    node: str
    is_there: bool
    shall_be_there: bool
    checks: Annotated[Json, tuple[Check, ...]]
    blocking: str | None


class ExplanationDocument(TypedDict):
    """Why a resource is where it is. `changed`: the latest that history tells of it.

    `why_not`: on the node that was asked about. `what_if`: a node goes or comes back.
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
class Answer:
    """What is said of one resource. `asked`: why not (or why) on one node."""

    title: str
    at: float
    is_live: bool
    explanation: Explanation
    asked: tuple[WhyNot, ...]
    what_if: tuple[WhatIf, ...]
    changed: HistoryEntry | None
    """The latest that history tells of it."""


def answer(scene: Scene, name: str, node: str | None, *, curious: bool) -> Answer:
    """Explain `name`. `curious`: also what node losses would do. Raises NoSuchThing."""
    imagined = scene.after(()).imagined
    decision, words = imagined.decision, imagined.describer
    explanation = explain(decision, name, words)
    asked = () if node is None else why_not(decision, name, node, words)

    def imagine(event: NodeEvent) -> HypotheticalDecision:
        return scene.after((event,)).imagined

    curiosity = WhatIfAnalysis(
        decision=decision, durations=scene.durations, imagine=imagine
    )
    names = {
        each.base_id
        for top in resources_named(decision.world, name)
        for each in top.leaves()
    }
    return Answer(
        title=scene.title,
        at=decision.world.now,
        is_live=isinstance(scene, LiveScene),
        explanation=explanation,
        asked=asked,
        what_if=tuple(curiosity.analyze(name)) if curious else (),
        changed=_latest(scene, names),
    )


def answer_document(found: Answer) -> ExplanationDocument:
    """Return everything as JSON has it."""
    explanation = found.explanation
    return {
        "source": found.title,
        "at": found.at,
        "resource": explanation.resource,
        "type": explanation.kind,
        "instances": _plain(explanation.instances),
        "why_not": [_why_not(each) for each in found.asked],
        "what_if": _plain(found.what_if),
        "changed": _plain(found.changed),
    }


def _why_not(found: WhyNot) -> WhyNotDocument:
    blocking = found.blocking
    return {
        "instance": found.instance,
        "node": found.node,
        "is_there": found.is_there,
        "shall_be_there": found.shall_be_there,
        "checks": _plain(found.checks),
        "blocking": None if blocking is None else blocking.subject.value,
    }


def _plain(value: object) -> Json:
    """Return dataclasses as dicts, enums by their names."""
    if is_dataclass(value) and not isinstance(value, type):
        return _plain(asdict(value))
    match value:
        case Enum():
            return value.name.lower()
        case dict():
            return {str(key): _plain(each) for key, each in value.items()}
        case list() | tuple():
            return [_plain(each) for each in value]
        case None | bool() | int() | float() | str():
            return value
        case _:
            raise TypeError(f"no form for {value!r}")


def _latest(scene: Scene, names: set[str]) -> HistoryEntry | None:
    """Return the newest entry about what is explained."""
    told: Iterator[HistoryEntry] = iter(())
    if isinstance(scene, LiveScene):
        told = reversed(scene.history)
    mine = (e for e in told if history_name(InstanceName(e.resource)) in names)
    return next(mine, None)
