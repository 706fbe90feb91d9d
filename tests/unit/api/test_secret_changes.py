"""`secret-set` stages a value, and commits a revision that says nothing about it."""

from dataclasses import replace

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.resource import Primitive
from clusterd.state.command import SetSecret
from clusterd.state.formats import FORMAT_2
from clusterd.state.reply import Refusal, Refused
from clusterd.wire.command import state_to_bytes
from tests.fakes.backend import FakeBackend
from tests.unit.api.served import Served, ask


@pytest.fixture
def served(tmp_path):
    return Served(FakeBackend.with_nodes("n1", "n2", "n3"), tmp_path)


def test_revision_does_not_depend_on_the_value(served):
    stamps = set()
    for _ in range(2):
        ask(served, "secret-set", name="db", value="hunter2")
        stamps.add(served.backend.state().secrets["db"].stamp)

    assert len(stamps) == 2
    assert b"hunter2" not in state_to_bytes(served.backend.state())
    assert served.backend.secrets == {"db": "hunter2"}


def test_value_takes_no_effect_if_its_commit_is_refused(served):
    async def propose(*_):
        return Refused(why=Refusal.BUSY, text="try again")

    served.backend.propose = propose

    assert "try again" in served.fault("secret-set", name="db", value="x").text
    assert (served.backend.secrets, served.backend.state().secrets) == ({}, {})


@pytest.mark.parametrize("value", ["x", None])
def test_change_is_committed_for_a_lost_node(served, value):
    served.backend.secrets["db"] = "old"
    served.backend.lose("n3")

    response = ask(served, "secret-set", name="db", value=value)

    assert response.pop("replaced", False) is (value is not None)
    assert response == {"name": "db", "missed": ["n3"], "will_catch_up": True}
    assert bool(served.backend.state().secrets["db"].stamp) == bool(value)


@pytest.mark.parametrize("has_revision", [True, False])
@pytest.mark.parametrize(("value", "warnings"), [("old", 0), ("new", 1)])
def test_running_resource_is_reported_only_if_the_value_differs(
    tmp_path, has_revision, value, warnings
):
    text = 'resources: {app: {agent: ocf:clusterd:Dummy, params: {pw: "secret:db"}}}'
    served = Served(FakeBackend.with_nodes("n1", text=text), tmp_path)
    served.backend.secrets["db"] = "old"
    if has_revision:
        ask(served, "secret-set", name="db", value="old")

    ask(served, "secret-set", name="db", value=value)

    kinds = [each["kind"] for each in ask(served, "status")["problems"]]
    assert kinds.count("secret-not-loaded") == warnings


def test_no_revision_is_recorded_before_format_3(served):
    served.backend.replicated = replace(served.backend.replicated, format=FORMAT_2)
    served.backend.lose("n3")

    response = ask(served, "secret-set", name="db", value="x")

    assert response == {"name": "db", "missed": ["n3"]}
    assert (served.backend.secrets, served.backend.staged) == ({"db": "x"}, {})
    assert served.backend.state().secrets == {}


def test_deleting_an_unknown_secret_warns(served):
    response = ask(served, "secret-set", name="typo")

    assert response["warnings"] == ["this node had no secret typo"]


def test_deleting_a_secret_names_the_resources_that_need_it(served):
    ask(served, "secret-set", name="db", value="x")
    user = Primitive(
        name="api", agent=AgentName.parse("test:Echo"), params={"pass": "secret:db"}
    )
    state = served.backend.replicated
    configuration = replace(state.configuration, resources=(user,))
    served.backend.replicated = replace(state, configuration=configuration)

    response = ask(served, "secret-set", name="db")

    assert response["warnings"] == [
        "api will fail until you run: clusterctl secret set db"
    ]


USING = """
resources:
  app: {agent: ocf:clusterd:Dummy, params: {a: "secret:same", b: "secret:differs"}}
"""


@pytest.fixture
def upgraded(tmp_path):
    """Yield a cluster before `finalize` whose secrets have no revision."""
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=USING)
    backend.replicated = replace(backend.replicated, format=FORMAT_2)
    backend.secrets |= {"same": "hunter2", "differs": "new", "unused": "x"}
    backend.edited_secrets = {"n2": {"differs": "old"}, "n3": {"unused": None}}
    return Served(backend, tmp_path)


def test_finalize_gives_a_revision_to_the_secrets_that_are_equal(upgraded):
    assert ask(upgraded, "upgrade-finalize")["changed"]

    listed = {e["name"]: e for e in ask(upgraded, "secrets")["secrets"]}
    assert [name for name, each in listed.items() if each["revision"]] == ["same"]
    assert listed["differs"]["nodes"] == [["n1", "n3"], ["n2"]]
    assert (listed["unused"]["missing"], listed["same"]["used_by"]) == (["n3"], ["app"])
    assert upgraded.backend.secrets["same"] == "hunter2"
    assert ask(upgraded, "status")["problems"] == []


def test_finalize_names_the_step_that_failed_and_a_repetition_runs_it(upgraded):
    backend, propose = upgraded.backend, upgraded.backend.propose

    async def refuse_secrets(command, *more):
        if isinstance(command, SetSecret):
            return Refused(why=Refusal.BUSY, text="try again")
        return await propose(command, *more)

    backend.propose = refuse_secrets
    fault = upgraded.fault("upgrade-finalize")
    assert "is finalized and cannot be undone, but giving the secrets" in fault.text

    backend.propose = propose
    assert not ask(upgraded, "upgrade-finalize")["changed"]
    assert [*backend.state().secrets] == ["same"]
