"""Reloading changed parameters without a restart."""

from dataclasses import replace

import pytest

from clusterd.analysis.explanation import explain_resource
from clusterd.analysis.scenario import LiveScenario
from clusterd.api.handlers import METHODS
from clusterd.api.plan_view import plan_lines
from clusterd.api.protocol import Request
from clusterd.config.loader import load
from clusterd.model.agent import AgentMetadata, AgentName, OperationAdvice, Parameter
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.status import Operation
from clusterd.policy.plan import plan
from clusterd.state.command import Configure, Record
from clusterd.state.formats import FORMAT_2
from clusterd.state.results import record
from tests.fakes.backend import FakeBackend

PROXY = AgentMetadata(
    name=AgentName("ocf", "test", "Proxy"),
    parameters=(Parameter(name="port"), Parameter(name="limit", reloadable=True)),
    operations=tuple(
        OperationAdvice(name=each, timeout=20.0)
        for each in ("start", "stop", "monitor", "reload-agent")
    ),
)
TEXT = """\
resources:
  proxy: {{agent: test:Proxy, params: {{port: {port}, limit: {limit}}}}}
  vip: {{agent: test:Proxy}}
constraints:
  order: [{{first: proxy, then: vip}}]
"""


def _change(port: int, limit: int) -> Configure:
    text = TEXT.format(port=port, limit=limit)
    loaded = load(text, file="c.yaml", metadata={str(PROXY.name): PROXY})
    assert loaded.configuration is not None
    return Configure(text=text, configuration=loaded.configuration)


def _configure(backend: FakeBackend, port: int, limit: int) -> list[str]:
    """Change the parameters and return the resulting actions."""
    before = backend.replicated.index
    backend.commit(_change(port, limit))
    backend.settle()
    events = [each for each in backend.replicated.history if each.index > before + 1]
    return [f"{each.resource} {each.kind}" for each in events]


@pytest.fixture
def backend() -> FakeBackend:
    """Return a cluster that runs both."""
    backend = FakeBackend.with_nodes("n1", text="")
    _configure(backend, port=80, limit=1)
    return backend


def test_reloadable_change_restarts_nothing(backend: FakeBackend) -> None:
    assert _configure(backend, port=80, limit=2) == ["proxy reloaded"]
    assert _configure(backend, port=80, limit=2) == []
    assert _configure(backend, port=80, limit=1) == ["proxy reloaded"]


def test_summary_shows_a_reload(backend: FakeBackend) -> None:
    backend.commit(_change(port=80, limit=2))
    view = backend.replicated.view(has_quorum=True, now_wall=backend.wall)

    (events,) = plan_lines(plan(view))

    assert events == "reload proxy on n1: its definition changed"


def test_non_reloadable_change_causes_a_restart(backend: FakeBackend) -> None:
    done = ["vip stopped", "proxy stopped", "proxy started", "vip started"]

    assert _configure(backend, port=81, limit=2) == done
    assert _configure(backend, port=81, limit=3) == ["proxy reloaded"]


def test_failed_reload_is_recovered_by_a_restart(backend: FakeBackend) -> None:
    backend.failing.add(("n1", "proxy", "reload-agent"))

    done = _configure(backend, port=80, limit=2)

    assert done[0] == "proxy failed"
    assert done[-2:] == ["proxy started", "vip started"]
    assert _configure(backend, port=80, limit=2) == []


def _reload(backend: FakeBackend) -> list[str]:
    """Request a reload and return the resulting events."""
    before = backend.replicated.index
    request = Request(verb="reload", args={"resource": "proxy"}, author="alice")
    build = METHODS["reload"].build
    for command in build(request, backend.state(), backend.wall).commands:
        backend.commit(command)
    backend.settle()

    return [each.text for each in backend.replicated.history if each.index > before]


def test_requested_reload_runs_once(backend: FakeBackend) -> None:
    assert _reload(backend) == ["reload of proxy", "proxy reloaded on n1"]


def test_refused_reload_stops_nothing(backend: FakeBackend) -> None:
    backend.replicated = replace(backend.replicated, format=FORMAT_2)
    backend.failing.add(("n1", "proxy", "reload-agent"))

    assert _reload(backend) == ["reload of proxy", "reload of proxy failed on n1"]
    assert not backend.replicated.status.fail_counts
    assert backend.replicated.status.history["n1/proxy"].refused_reload is not None

    _configure(backend, port=81, limit=1)
    assert backend.replicated.status.history["n1/proxy"].refused_reload is None


def test_explain_shows_a_refused_reload(backend: FakeBackend) -> None:
    backend.replicated = replace(backend.replicated, format=FORMAT_2)
    backend.failing.add(("n1", "proxy", "reload-agent"))
    _reload(backend)
    state = backend.replicated.view(has_quorum=True, now_wall=backend.wall)

    report = explain_resource(
        LiveScenario(title="", state=state), "proxy", None, with_what_if=False
    )

    (note,) = report.recovery
    assert note.startswith("proxy on n1: its last reload failed: ")


def test_format_1_recovers_a_refused_reload_as_its_members_do(
    backend: FakeBackend,
) -> None:
    backend.replicated = replace(backend.replicated, format=1)
    backend.failing.add(("n1", "proxy", "reload-agent"))

    assert "proxy stopped on n1" in _reload(backend)


@pytest.mark.parametrize(
    ("code", "kind", "failures"),
    [(ExitCode.DEGRADED, "reloaded", 0), (ExitCode.PROMOTED_DEGRADED, "failed", 1)],
)
def test_format_1_records_a_degraded_reload_as_its_members_do(
    backend: FakeBackend, code: ExitCode, kind: str, failures: int
) -> None:
    node, proxy, action = NodeName("n1"), InstanceName("proxy"), "reload-agent"
    operation = Operation(
        operation_id="r", node=node, session=0, instance=proxy, operation=action
    )
    result = OperationResult(
        operation_id="r", node=node, instance=proxy, operation=action, code=code
    )
    status = backend.replicated.status
    history = replace(status.history["n1/proxy"], pending=(operation,))
    state = replace(backend.replicated, format=1, status=status.with_history(history))

    after, _ = record(state, Record(results=(result,)))

    assert (after.history[-1].kind, len(after.status.fail_counts)) == (kind, failures)
