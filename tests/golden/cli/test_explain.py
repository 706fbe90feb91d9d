"""Golden tests for `explain` and `simulate`."""

import time
from pathlib import Path

import pytest

from clusterd.analysis.explanation import explain_resource
from clusterd.analysis.scenario import LiveScenario
from clusterd.analysis.simulation import run_simulation, simulation_document
from clusterd.cli.layout import plain_text
from clusterd.cli.render.explain import render_explanation, render_why_not
from clusterd.cli.render.simulation import render_simulation
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import Hold, HoldKind
from clusterd.policy.events import NodeChange, NodeEvent
from clusterd.state.command import SetHold
from clusterd.views.failover import failover_conditions
from tests.fakes.backend import FakeBackend

CASES = Path(__file__).parent / "cases"


def _backend() -> FakeBackend:
    return FakeBackend.with_nodes("n1", "n2", "n3")


def _scenario(backend: FakeBackend) -> LiveScenario:
    state = backend.state().view(
        has_quorum=backend.has_quorum, now_wall=backend.now_wall()
    )
    return LiveScenario(
        title="prod",
        state=state,
        history=backend.state().history,
        conditions=failover_conditions(backend.state()),
    )


def _banned(backend: FakeBackend) -> None:
    ban = Hold(
        kind=HoldKind.BAN,
        resource=ResourceName("vip"),
        node=NodeName("n2"),
        author="bob",
        message="bad cable",
        since_wall=backend.wall,
    )
    backend.commit(SetHold(hold=ban))


def _lost(backend: FakeBackend) -> None:
    backend.lose("n1")


def _failed(backend: FakeBackend) -> None:
    backend.failing = {("n2", "vip", "start")}
    backend.lose("n1")
    backend.settle()


def _healthy(_: FakeBackend) -> None:
    pass


SCENARIOS = {"well": _healthy, "banned": _banned, "lost": _lost, "failed": _failed}


@pytest.mark.parametrize("name", SCENARIOS)
def test_explain_matches_golden(golden, name: str) -> None:
    backend = _backend()
    SCENARIOS[name](backend)

    found = explain_resource(_scenario(backend), "vip", None, with_what_if=True)

    output = plain_text(render_explanation(found, None, time.gmtime, 80))
    golden(CASES / f"explain_{name}.txt", output + "\n")


@pytest.mark.parametrize("name", SCENARIOS)
def test_why_not_matches_golden(golden, name: str) -> None:
    backend = _backend()
    SCENARIOS[name](backend)

    found = explain_resource(_scenario(backend), "vip", "n2", with_what_if=False)

    output = plain_text(render_why_not(found.why_not, 80, is_live=True))
    golden(CASES / f"why_not_{name}.txt", output + "\n")


@pytest.mark.parametrize("lost", [["n1"], ["n1", "n2"], ["n3"], []])
def test_simulate_matches_golden(golden, lost: list[str]) -> None:
    events = [NodeEvent(change=NodeChange.FAIL, node=each) for each in lost]

    found = simulation_document(run_simulation(_scenario(_backend()), events))

    name = "_".join(["simulate", *lost])
    golden(CASES / f"{name}.txt", plain_text(render_simulation(found, 80)) + "\n")
