"""Which node is asked about which program, and who learns the result."""

from dataclasses import replace

import pytest

from clusterd.model.user import Role
from clusterd.state.formats import FORMAT, FORMAT_5
from clusterd.state.local.readiness import (
    VALIDATIONS_MAX,
    ProgramKind,
    Readiness,
    ValidationResult,
)
from clusterd.wire.peer_calls import READINESS, VALIDATE
from tests.fakes.backend import FakeBackend
from tests.unit.api.served import Served, as_role, ask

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


def record_validations(served, reason=lambda _: ""):
    asked = {}

    def respond(node, query):
        asked[node] = {each.resource: each for each in query.validations}
        result = ValidationResult(is_finished=True, reason=reason(node))
        return (result,) * len(query.validations)

    served.backend.validate = respond
    return asked


def test_objections_of_agents_are_warnings_grouped_by_reason(served):
    text = "resources: {vip: {agent: clusterd:VIP, params: {ip: 192.0.2.9}}}"
    record_validations(served, lambda node: "no route" if node == "n1" else "no link")

    response = ask(served, "config-apply", text=text, dry_run=True)

    assert response["ok"]
    assert messages(response) == [
        "resource `vip` cannot start on n1: no route",
        "resource `vip` cannot start on n2, n3: no link",
    ]


@pytest.mark.parametrize(
    ("name", "rejecting", "is_refused"),
    [("old", "n1 n2 n3", True), ("old", "n1 n2", False), ("new", "n1 n2 n3", False)],
)
def test_invalid_parameter_is_an_error_if_it_would_stop_a_running_resource(
    served, name, rejecting, is_refused
):
    def validate(node, _):
        is_invalid = node in rejecting.split()
        reason = "`ip` is reserved" * is_invalid
        return (
            ValidationResult(is_finished=True, reason=reason, is_invalid=is_invalid),
        )

    text = "resources: {old: {agent: clusterd:VIP, params: {ip: 192.0.2.9}}}"
    assert ask(served, "config-apply", text=text)["ok"]
    served.backend.validate = validate

    text = text.replace("old", name).replace(".9", ".0")
    response = ask(served, "config-apply", text=text)

    assert response["ok"] is not is_refused
    assert response["changed"] is not is_refused
    assert "`ip` is reserved" in str(response["diagnostics"])


def test_invalid_parameter_is_only_a_warning_if_the_change_stops_the_resource(served):
    text = "resources: {old: {agent: clusterd:VIP, params: {ip: 192.0.2.9}}}"
    assert ask(served, "config-apply", text=text)["ok"]
    invalid = ValidationResult(is_finished=True, reason="reserved", is_invalid=True)
    served.backend.validate = lambda *_: (invalid,)

    text = text.replace(".9}", ".0}, meta: {target-role: stopped}")
    response = ask(served, "config-apply", text=text)

    assert response["changed"]
    assert "reserved" in str(messages(response))


def test_missing_program_is_not_reported_again_as_an_objection(served):
    asked = record_validations(served, lambda _: "executable not found")

    (message,) = messages(ask(served, "config-validate", text=TEXT))

    assert "/opt/app does not exist" in message
    assert set(asked) == {"n1", "n2"}


def test_only_an_admins_changed_resources_are_validated(served):
    text = "resources:\n  a: {agent: clusterd:VIP, params: {ip: 192.0.2.1}}\n"
    text += "  b: {agent: clusterd:VIP, params: {ip: 192.0.2.2}}\n"
    assert ask(served, "config-apply", text=text)["ok"]
    text = text.replace("192.0.2.2", "192.0.2.3")
    asked = record_validations(served)

    assert ask(served, "config-validate", text=text)["ok"]
    assert [[*each] for each in asked.values()] == [["b"]] * 3

    asked.clear()
    assert ask(as_role(served, Role.READ), "config-validate", text=text)["ok"]
    assert not asked


def test_many_addresses_do_not_crowd_out_another_agent(served):
    text = "resources:\n" + "".join(
        f"  a{n}: {{agent: clusterd:VIP, params: {{ip: 192.0.2.{n}}}}}\n"
        for n in range(1, 50)
    )
    text += "  z: {agent: clusterd:Process, params: {command: sleep 9}}\n"
    text += "groups: {site: {members: [a1, a2]}}"
    asked = record_validations(served)

    assert ask(served, "config-validate", text=text)["ok"]

    assert len(asked["n1"]) == VALIDATIONS_MAX
    assert asked["n1"]["z"].checks_node


def test_node_is_not_checked_for_what_an_earlier_resource_may_provide(served):
    text = """
resources:
  vip: {agent: clusterd:VIP, params: {ip: 192.0.2.9}}
  app: {agent: clusterd:Process, params: {command: sleep 9}}
  late: {agent: clusterd:Process, params: {command: sleep 9}}
groups: {site: {members: [vip, app, late]}}
"""
    asked = record_validations(served)

    assert ask(served, "config-validate", text=text)["ok"]

    assert {k: v.checks_node for k, v in asked["n1"].items()} == {
        "vip": True,
        "app": True,
        "late": False,
    }


def test_nodes_that_gave_no_result_are_named_once_for_all_resources(served):
    text = "resources:\n  a: {agent: clusterd:VIP, params: {ip: 192.0.2.1}}\n"
    text += "  b: {agent: clusterd:VIP, params: {ip: 192.0.2.2}}\n"
    late = ValidationResult(is_finished=False, reason="timed out")
    results = {
        "n1": (ValidationResult(is_finished=True), late),
        "n2": VALIDATE.unsupported(),
    }
    served.backend.validate = lambda node, _: results[node]
    served.backend.lose("n3")

    response = ask(served, "config-apply", text=text)

    assert response["changed"]
    assert messages(response) == [
        "could not check whether `b` can start on n1: timed out",
        "could not check whether `a`, `b` can start on n2: its clusterd version cannot"
        " validate resources",
        "could not check whether `a`, `b` can start on n3: the node is not online",
    ]


@pytest.mark.parametrize(
    ("more", "log_format", "is_warned"),
    [("", FORMAT, True), (", nic: eth0", FORMAT, False), ("", FORMAT_5, False)],
)
def test_new_address_outside_the_subnets_is_a_warning(
    served, more, log_format, is_warned
):
    params = f"{{ip: 198.51.100.7{more}}}"
    text = f"resources: {{ip2: {{agent: clusterd:VIP, params: {params}}}}}"
    served.backend.replicated = replace(served.backend.replicated, format=log_format)
    served.backend.readiness = lambda _, query: Readiness(
        problems=tuple("no" * (e.kind is ProgramKind.SUBNET) for e in query.programs)
    )

    first = messages(ask(served, "config-apply", text=text))
    second = messages(ask(served, "config-validate", text=text))

    warning = "resource `ip2`: clients may not reach its `ip` on n1, n2, n3: no"
    assert (first, second) == ([warning] * is_warned, [])


@pytest.mark.parametrize("outside", ["n1 n2 n3", "n1 n2"])
def test_running_address_is_not_changed_to_one_that_can_start_nowhere(served, outside):
    text = "resources: {old: {agent: clusterd:VIP, params: {ip: 192.0.2.9/24}}}"
    assert ask(served, "config-apply", text=text)["ok"]
    record_validations(served, lambda node: "no interface matches" * (node in outside))

    response = ask(served, "config-apply", text=text.replace("192.0.2", "192.0.20"))

    assert response["changed"] is ("n3" not in outside)


def test_address_in_maintenance_may_be_changed_before_the_network(served):
    text = "resources: {old: {agent: clusterd:VIP, params: {ip: 192.0.2.9/24}}}"
    assert ask(served, "config-apply", text=text)["ok"]
    assert ask(served, "maintenance", on=True, resource="old")["changed"]
    record_validations(served, lambda _: "no interface matches")

    response = ask(served, "config-apply", text=text.replace("192.0.2", "192.0.20"))

    assert response["changed"]
    assert messages(response) == [
        "resource `old` cannot start on n1, n2, n3: no interface matches"
    ]
