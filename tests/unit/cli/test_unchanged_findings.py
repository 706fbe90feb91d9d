"""An error in what a change leaves as it is does not refuse that change."""

from dataclasses import replace
from functools import partial

import pytest

from clusterd.api.backend import InstalledAgents
from clusterd.api.config_loading import load_with_agents
from clusterd.config.findings import ALL_FINDINGS
from clusterd.config.loader import load
from clusterd.model.agent import AgentMetadata, AgentName, OperationAdvice, Parameter
from clusterd.state.command import Configure
from clusterd.state.local.readiness import Readiness
from tests.fakes.console import console

PARAMETERS = (
    Parameter(name="port"),
    Parameter(name="note", reloadable=True),
    Parameter(name="key", private=True, unique_group="key"),
)
OPERATIONS = (
    OperationAdvice(name="start", timeout=70),
    OperationAdvice(name="stop", timeout=300),
    OperationAdvice(name="monitor", timeout=40, interval=7),
    OperationAdvice(name="monitor", timeout=45, interval=3, role="promoted"),
    OperationAdvice(name="reload-agent", timeout=25),
    OperationAdvice(name="status", timeout=25),
)
APP = AgentMetadata(
    name=AgentName("ocf", "test", "App"),
    parameters=PARAMETERS,
    operations=OPERATIONS,
    release="fence",
)
OTHER = replace(APP, name=AgentName("ocf", "test", "Other"))
TEXT = """\
resources:
  spare: {agent: test:Other}
  app: {agent: test:App, params: {port: http}, operations: {start: {}, status: {}}}
"""
CHANGED_AGENTS = {
    "removed": (),
    "parameter removed": (replace(APP, parameters=PARAMETERS[1:]),),
    "parameter required": (
        replace(APP, parameters=(*PARAMETERS, Parameter(name="home", required=True))),
    ),
    "operations removed": (replace(APP, operations=OPERATIONS[1:-1]),),
}


class Cluster:
    """A cluster with a stored text, whose installed agents a test can change."""

    def __init__(self, server, directory):
        self.backend, self._socket = server.backend, server.path
        self._directory = directory
        self.agents = (APP,)
        self.backend.describe_agents = self._describe
        self.backend.load_configuration = partial(load_with_agents, self.backend)

    async def _describe(self, _names):
        found = self._metadata()
        return InstalledAgents(metadata=found, unusable={}, names=tuple(found))

    def _metadata(self):
        return {str(each.name): each for each in (OTHER, *self.agents)}

    def store(self, text):
        """Commit a text without a check, as an earlier release would have."""
        loaded = load(text, file="f", metadata=self._metadata(), accepted=ALL_FINDINGS)
        self.backend.commit(Configure(text=text, configuration=loaded.configuration))
        return self.backend.replicated.version

    def run(self, line):
        return console(self._socket, self._directory, line)[0]

    def apply(self, text):
        (file := self._directory / "site.yaml").write_text(text)
        return self.run(f"config apply {file}")

    def resource(self, name):
        found = self.backend.replicated.configuration.primitives()
        return next(each for each in found if each.name == name)


@pytest.fixture
def cluster(server, tmp_path):
    return Cluster(server, tmp_path)


@pytest.mark.parametrize("agents", CHANGED_AGENTS.values(), ids=list(CHANGED_AGENTS))
def test_changed_agent_refuses_no_other_change(cluster, agents):
    version = cluster.store(TEXT)
    cluster.agents = agents

    for line in (
        "resource stop app",
        "resource update app note=new",
        "cluster stop --yes",
        "resource delete spare",
        f"config rollback {version}",
        "constraint list",
        "resource delete app",
    ):
        result = cluster.run(line)
        assert result.code == 0, (line, result.stderr)


@pytest.mark.parametrize("agents", CHANGED_AGENTS.values(), ids=list(CHANGED_AGENTS))
def test_new_resource_with_an_old_fault_is_refused(cluster, agents):
    cluster.store(TEXT)
    cluster.agents = agents

    copied = cluster.apply(TEXT + TEXT.splitlines()[-1].replace("app:", "copy:"))
    renamed = cluster.apply(TEXT.replace("app:", "renamed:"))

    assert (copied.code, renamed.code) == (64, 64)
    assert "warning[" in copied.stderr


@pytest.mark.parametrize(
    "clones", ["", "clones: {db: {resource: app, promotable: true}}"]
)
def test_resource_keeps_its_defaults_and_declarations_without_its_agent(
    cluster, clones
):
    text = TEXT.replace(", status: {}", "") + clones
    cluster.store(text)
    before = cluster.resource("app")
    cluster.agents = ()

    result = cluster.run("resource delete spare")

    assert "`ocf:test:App` is not installed" in result.stderr
    assert result.code == 0
    assert repr(cluster.resource("app")) == repr(before)
    assert (before.operation("stop").timeout, before.private) == (300, ("key",))


def test_rollback_does_not_bring_back_a_resource_whose_agent_is_gone(cluster):
    version = cluster.store(TEXT)
    cluster.run("resource delete app")
    cluster.agents = ()

    assert cluster.run(f"config rollback {version}").code == 64


ONE_LINE = """\
resources:
  app: {agent: test:App, meta: {extra: {failure-timeout: never}}}
"""


def test_old_value_is_recognized_in_another_layout_but_not_when_changed(cluster):
    cluster.store(ONE_LINE)
    block = """\
resources:
    app:
        params: {note: new}
        meta:
            extra:
                "failure-timeout": 'never'  # A comment.
        agent: test:App
"""

    changed, same = cluster.apply(block.replace("never", "no")), cluster.apply(block)

    assert (changed.code, same.code) == (64, 0)
    assert "warning[C106]" in same.stderr


def test_value_that_a_release_accepted_can_return_from_an_older_version(cluster):
    version = cluster.store(ONE_LINE)

    for restore in (
        lambda: cluster.run(f"config rollback {version}"),
        lambda: cluster.apply(f"{ONE_LINE}  spare: {{agent: test:Other}}\n"),
    ):
        assert cluster.run("resource delete app").code == 0
        assert restore().code == 0


def test_finding_in_a_list_survives_the_removal_of_an_earlier_item(cluster):
    head = "resources:\n  app:\n    agent: test:App\n    operations:\n      monitor:\n"
    first = "        - {interval: 5s}\n"
    second = "        - {interval: 6s, meta: {start-delay: soon}}\n"
    cluster.store(head + first + second)

    repeated = cluster.apply(head + second + second.replace("6s", "7s"))
    shortened = cluster.apply(head + second)

    assert (repeated.code, shortened.code) == (64, 0)


def test_warning_about_another_resource_does_not_quote_its_line(server, tmp_path):
    server.backend.readiness = lambda _, query: Readiness(
        problems=("it is missing",) * len(query.programs)
    )

    *_, other = console(
        server.path,
        tmp_path,
        "resource create app clusterd:Process 'command=app --token zq' --yes --no-wait",
        "resource create other clusterd:Dummy --yes --no-wait",
    )

    assert "warning[C181]: resource `app`" in other.stderr
    assert "zq" not in other.stderr
