"""The rows of `resource show`, with nodes that send too much or nothing."""

from dataclasses import replace

import pytest

from clusterd.model.user import Role
from clusterd.state.local.agent_reports import COLUMNS_MAX, AgentReport, Column
from clusterd.wire.peer_calls import AGENT_REPORTS
from tests.fakes.backend import VIP, FakeBackend
from tests.unit.api.served import Served, as_role, ask


@pytest.fixture
def served(tmp_path):
    backend = FakeBackend.with_nodes("n1", "n2", "n3")

    async def agents(_):
        return (replace(VIP, has_report=True),)

    backend.agents = agents
    return as_role(Served(backend, tmp_path), Role.READ)


def vip_row(served):
    (row,) = ask(served, "instances", resources=["vip"])["instances"]
    return row


def test_report_of_a_node_is_bounded_and_limited_to_what_it_was_asked(served):
    columns = (Column("\x1b[2J", "a"), *(Column(f"c{n}", "x" * 500) for n in range(99)))
    served.backend.agent_reports = lambda *_: (
        AgentReport(resource="vip", columns=columns),
        AgentReport(resource="haproxy", note="not asked for"),
    )

    row = vip_row(served)

    assert list(row["columns"]) == [f"c{n}" for n in range(COLUMNS_MAX)]
    assert row["columns"]["c0"] == "x" * 77 + "..."


def test_no_node_is_asked_about_an_agent_without_a_report(served):
    del served.backend.agents
    served.backend.agent_reports = lambda *_: AGENT_REPORTS.unsupported()

    assert vip_row(served)["note"] == ""
