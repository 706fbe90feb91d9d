"""The `NovaRecovery` agent in a real one-node cluster, with a fake Nova."""

import os

import pytest

from tests.fakes.nova import PASSWORD, fake_nova
from tests.process.local_daemon import machines
from tests.process.remote_cluster import request

pytestmark = pytest.mark.process

CONFIGURATION = """\
resources:
  {name}:
    agent: clusterd:NovaRecovery
    params: {{auth_url: "{url}", username: nova, password: "secret:nova"}}
    operations: {{monitor: {{interval: 1s}}}}
"""


def test_agent_reports_an_unavailable_nova_and_gets_a_changed_secret() -> None:
    with fake_nova() as nova, machines("n1") as (node,):
        nova.is_available = False
        node.bootstrap()
        secret = node.directory / "secrets/nova"
        secret.parent.mkdir(exist_ok=True)
        secret.write_text("outdated")
        secret.chmod(0o600)
        # Agents share one state directory, where another run may have left a process.
        name = f"recovery-{os.getpid()}"
        assert node.apply(CONFIGURATION.format(name=name, url=nova.url)).returncode == 0
        node.wait("a warning", lambda: "HTTP 503" in str(node.status()["problems"]))

        nova.is_available = True
        node.wait("a refusal", lambda: nova.refused_logins > 0)

        request(node, "secret-set", {"name": "nova", "value": PASSWORD})

        node.wait("no problem", lambda: not node.status()["problems"])
        assert nova.tokens
        assert nova.refused_logins == 1
        assert node.resource(name)["state"] == "started"
        assert not node.processes(PASSWORD)
        node.must("resource", "stop", name)
