"""Golden tests for `status`, `cluster health` and the reference page.

The `*.json` cases are fixed documents that cover the whole layout; the scenarios below
go through the real state and views.
"""

import asyncio
import json
import time
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from clusterd.api.peers import collect_vitals
from clusterd.cli.layout import BLANK_LINE, plain_text
from clusterd.cli.reference import reference_page
from clusterd.cli.render.health import render_health
from clusterd.cli.render.history import render_history
from clusterd.cli.render.inventory import GROUPINGS, Grouping
from clusterd.cli.render.status import StatusLayout, nagios_result, render_status
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetHold
from clusterd.state.documents import StatusDocument
from clusterd.views.health import health_document
from clusterd.views.status import history_since, status_document
from tests.fakes.backend import FakeBackend

CASES = Path(__file__).parent / "cases"
PAGE = Path(__file__).parents[3] / "docs" / "reference" / "cli.md"


def _render(document: StatusDocument) -> str:
    nagios, code = nagios_result(document)
    lines = render_status(document, StatusLayout(calendar=time.gmtime))
    return f"{plain_text(lines)}\n\n{nagios}  (exit {code})"


@pytest.mark.parametrize("case", sorted(CASES.glob("*.json")), ids=lambda c: c.stem)
def test_fixed_document_matches_golden(golden, case: Path) -> None:
    document = cast("StatusDocument", json.loads(case.read_text()))

    output = _render(document)

    golden(case.with_suffix(".txt"), output + "\n")


def _all_well(backend: FakeBackend) -> None:
    backend.wall += 3600


def _node_lost(backend: FakeBackend) -> None:
    backend.wall += 60
    backend.lose("n2")
    backend.wall += 3


def _recovered_elsewhere(backend: FakeBackend) -> None:
    backend.lose("n1")
    backend.settle()
    backend.wall += 30


def _held(backend: FakeBackend) -> None:
    standby = Hold(
        kind=HoldKind.STANDBY,
        node=NodeName("n3"),
        author="alice",
        message="kernel update",
        since_wall=backend.wall,
        until_wall=backend.wall + 7200,
    )
    maintenance = Hold(
        kind=HoldKind.MAINTENANCE,
        resource=ResourceName("vip"),
        author="bob",
        since_wall=backend.wall,
    )
    backend.commit(SetHold(hold=standby))
    backend.commit(SetHold(hold=maintenance))
    backend.settle()
    backend.wall += 600


def _start_failed_everywhere(backend: FakeBackend) -> None:
    names = [each.name for each in backend.replicated.members]
    backend.failing = {(name, "vip", "start") for name in names}
    backend.lose("n1")
    backend.settle()
    backend.wall += 5


def _no_quorum(backend: FakeBackend) -> None:
    backend.has_quorum = False
    backend.freshness = 71.0
    backend.wall += 71


SCENARIOS = {
    "all_well": _all_well,
    "node_lost": _node_lost,
    "recovered_elsewhere": _recovered_elsewhere,
    "held": _held,
    "start_failed_everywhere": _start_failed_everywhere,
    "no_quorum": _no_quorum,
}


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario_status_matches_golden(golden, name: str) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    SCENARIOS[name](backend)

    document = status_document(backend.state(), backend.live(), backend.now_wall())

    golden(CASES / f"story_{name}.txt", _render(document) + "\n")


@pytest.mark.parametrize("name", SCENARIOS)
@pytest.mark.parametrize("by", GROUPINGS)
def test_status_fits_80_columns(name: str, by: Grouping) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    SCENARIOS[name](backend)
    document = status_document(backend.state(), backend.live(), backend.now_wall())

    output = plain_text(
        render_status(document, StatusLayout(calendar=time.gmtime, by=by))
    )

    assert max(map(len, output.splitlines())) <= 80


def test_wide_status_and_history_match_golden(golden) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    document = status_document(backend.state(), backend.live(), backend.now_wall() + 90)

    wide = render_status(
        document, StatusLayout(calendar=time.gmtime, width=120, is_wide=True)
    )
    by_node = render_status(document, StatusLayout(calendar=time.gmtime, by="node"))
    history = render_history(history_since(backend.state()), time.gmtime)

    output = plain_text((*wide, BLANK_LINE, *by_node, BLANK_LINE, *history))
    golden(CASES / "wide_and_history.txt", output + "\n")


@pytest.mark.parametrize(("state", "is_shown"), [("online", True), ("witness", False)])
def test_wide_status_shows_no_lease_of_a_witness(state: str, *, is_shown: bool) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    document = status_document(backend.state(), backend.live(), backend.now_wall())
    document["nodes"][0]["state"] = state

    wide = render_status(
        document, StatusLayout(calendar=time.gmtime, width=120, is_wide=True)
    )

    assert ("valid (nft)" in plain_text(wide)) is is_shown


def test_health_matches_golden(golden) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    well = asyncio.run(collect_vitals(backend))
    sick = backend.vitals(NodeName("n2"))
    assert sick is not None
    backend.unfit["n2"] = replace(
        sick, links={NodeName("n1"): "connection refused"}, is_synchronised=False
    )
    backend.unfit["n3"] = None
    found = [well, asyncio.run(collect_vitals(backend))]

    outputs = [
        plain_text(render_health(health_document(backend.state(), each), 80))
        for each in found
    ]

    golden(CASES / "health.txt", "\n\n".join(outputs) + "\n")


def test_reference_page_is_up_to_date(golden) -> None:
    golden(PAGE, reference_page().rstrip("\n") + "\n")
