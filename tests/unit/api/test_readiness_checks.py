"""Which node is asked about which program, and who learns the result."""

import pytest

from clusterd.model.user import Role
from clusterd.state.readiness import ProgramKind, Readiness
from clusterd.wire.peer_calls import READINESS
from tests.fakes.backend import FakeBackend
from tests.unit.api.test_proxy_checks import as_role, ask
from tests.unit.api.test_server import Served

TEXT = """\
nodes: {n1: {}, n2: {}, n3: {}}
resources:
  app:
    agent: clusterd:Process
    params: {command: "/opt/app --token hunter2", stop_command: "secret:stop"}
constraints:
  location:
    - {resource: app, node: n3, score: -inf}
"""


def missing_commands(_, query):
    return Readiness(
        problems=tuple(
            f"{each.name} does not exist" if each.kind is ProgramKind.COMMAND else ""
            for each in query.programs
        )
    )


@pytest.fixture
def served(tmp_path):
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text="")
    backend.readiness = missing_commands
    return Served(backend, tmp_path)


def messages(response):
    return [e["message"] for e in response["diagnostics"] if e["code"] == "C181"]


@pytest.mark.parametrize("method", ["config-validate", "config-diff", "config-apply"])
def test_warning_names_the_nodes_that_may_run_the_resource(served, method):
    response = ask(served, method, text=TEXT)

    assert response["ok"]
    assert messages(response) == [
        "resource `app`: the program in `command` cannot be run on n1, n2: /opt/app"
        " does not exist"
    ]


def test_reader_cannot_test_for_files(served):
    assert messages(ask(as_role(served, Role.READ), "config-validate", text=TEXT)) == []


def test_health_names_an_older_node_as_unchecked(served):
    def respond(node, query):
        passed = Readiness(problems=("",) * len(query.programs))
        return READINESS.unsupported() if node == "n2" else passed

    served.backend.readiness = respond

    checks = {e["check"]: e["text"] for e in ask(served, "health")["checks"]}

    assert checks["programs"] == "no problem found; not checked on n2"


def test_node_is_asked_about_its_own_scripts_user_and_interface(served):
    text = """
resources:
  vip: {agent: clusterd:VIP, params: {ip: 192.0.2.9, nic: eth9}}
  late: {agent: clusterd:VIP, params: {ip: 192.0.2.8, nic: vlan7}}
  app:
    agent: clusterd:Process
    params: {command: "sh -c 'if true; then /opt/a /arg >/log; fi'", user: shop}
    rules: [{when: {attribute: "#uname", value: n2}, params: {command: /opt/b}}]
groups: {site: {members: [app, late]}}
"""
    asked = {}

    def record(node, query):
        asked[node] = {
            e.name for e in query.programs if e.kind is not ProgramKind.AGENT
        }
        return missing_commands(node, query)

    served.backend.readiness = record

    assert ask(served, "config-validate", text=text)["ok"]
    assert asked["n1"] == {"eth9", "shop", "sh", "/opt/a"}
    assert asked["n2"] == {"eth9", "shop", "/opt/b"}
