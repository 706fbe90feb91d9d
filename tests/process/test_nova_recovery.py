"""The `NovaRecovery` agent in a real one-node cluster, with a fake Nova."""

import os

import pytest

from tests.fakes.nova import PASSWORD, fake_nova
from tests.process.local_daemon import machines

pytestmark = pytest.mark.process

CONFIGURATION = """\
resources:
  {name}:
    agent: clusterd:NovaRecovery
    params: {{auth_url: "{url}", username: nova, password: "secret:nova"}}
    operations: {{monitor: {{interval: 1s}}}}
"""


def test_agent_logs_in_with_its_secret_and_reports_an_unavailable_nova() -> None:
    with fake_nova() as nova, machines("n1") as (node,):
        nova.is_available = False
        node.bootstrap()
        secret = node.directory / "secrets/nova"
        secret.parent.mkdir(exist_ok=True)
        secret.write_text(PASSWORD)
        secret.chmod(0o600)
        # Agents share one state directory, where another run may have left a process.
        name = f"recovery-{os.getpid()}"
        assert node.apply(CONFIGURATION.format(name=name, url=nova.url)).returncode == 0
        node.wait("a warning", lambda: "HTTP 503" in str(node.status()["problems"]))

        nova.is_available = True

        node.wait("no problem", lambda: not node.status()["problems"])
        assert nova.tokens
        assert node.resource(name)["state"] == "started"
        assert not node.processes(PASSWORD)
        node.must("resource", "stop", name)
