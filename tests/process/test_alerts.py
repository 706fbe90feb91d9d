"""The agent `Alert` in a real cluster of one: each event is told, and told once."""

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


def _told(file: Path) -> list[str]:
    """Return the texts of the events that were told, in their order."""
    lines = file.read_text().splitlines() if file.exists() else []
    return [json.loads(each.partition("|")[2])["text"] for each in lines]


def _configure(machine: LocalDaemon, priority: int) -> None:
    script, output = machine.folder / "script", machine.folder / "told"
    text = CONFIGURATION.format(script=script, told=output, priority=priority)
    assert machine.apply(text).returncode == 0


def test_what_happens_is_told_once_also_over_a_restart() -> None:
    """The log remembers how far it has come, wherever it goes on."""
    with machines("n1") as (node,):
        script, output = node.folder / "script", node.folder / "told"
        script.write_text(SCRIPT)
        script.chmod(0o755)
        node.found()
        _configure(node, 1)
        node.wait("it runs", lambda: node.resource("alert")["state"] == "started")
        names = ("node", "attr", "list", "--kind", "cluster", "-o", "json")
        node.wait("it listens", lambda: '"alerts-alert"' in node.ctl(*names).stdout)

        _configure(node, 2)
        node.wait("the change is told", lambda: len(_told(output)) == 1)
        node.must("cluster", "stop", "--yes")
        node.wait("it rests", lambda: node.resource("alert")["state"] == "stopped")
        node.must("cluster", "start", "--yes")
        node.wait("the rest is told", lambda: len(_told(output)) == 3)

        texts = _told(output)
        assert [each.split()[1] for each in texts] == ["v2", "v3", "v4"]
