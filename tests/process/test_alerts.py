"""The `Alert` agent in a real one-node cluster."""

import json
from pathlib import Path

import pytest

from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process

CONFIGURATION = """\
resources:
  alert:
    agent: clusterd:Alert
    params:
      command: {script} {told}
      events: configured failed
  thing:
    agent: clusterd:Dummy
    meta: {{priority: {priority}}}
"""
SCRIPT = """\
#!/bin/sh
echo "$CRM_alert_node|$(cat)" >>"$1"
"""


def _delivered(file: Path) -> list[str]:
    """Return the texts of the delivered events, in order."""
    lines = file.read_text().splitlines() if file.exists() else []
    return [json.loads(each.partition("|")[2])["text"] for each in lines]


def _configure(machine: LocalDaemon, priority: int) -> None:
    script, output = machine.directory / "script", machine.directory / "told"
    text = CONFIGURATION.format(script=script, told=output, priority=priority)
    assert machine.apply(text).returncode == 0


def test_each_event_is_delivered_once_across_a_restart() -> None:
    with machines("n1") as (node,):
        script, output = node.directory / "script", node.directory / "told"
        script.write_text(SCRIPT)
        script.chmod(0o755)
        node.bootstrap()
        _configure(node, 1)
        node.wait("it runs", lambda: node.resource("alert")["state"] == "started")
        names = ("node", "attr", "list", "--kind", "cluster", "-o", "json")
        node.wait(
            "its cursor attribute", lambda: '"alerts-alert"' in node.ctl(*names).stdout
        )

        _configure(node, 2)
        node.wait("the first alert", lambda: len(_delivered(output)) == 1)
        node.must("cluster", "stop", "--yes")
        node.wait("it is stopped", lambda: node.resource("alert")["state"] == "stopped")
        node.must("cluster", "start", "--yes")
        node.wait("the remaining alerts", lambda: len(_delivered(output)) == 3)

        texts = _delivered(output)
        assert [each.split()[1] for each in texts] == ["v2", "v3", "v4"]
