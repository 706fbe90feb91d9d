"""A resource whose agent was removed blocks no change, also after a restore."""

import pytest

from tests.process.local_daemon import machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

AGENT = """
case $1 in
meta-data) echo '<resource-agent name="Old"><version>1.1</version><parameters/>
  <actions><action name="start" timeout="20s"/><action name="stop" timeout="300s"/>
  <action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>' ;;
monitor) exit 7 ;;
esac
"""
TEXT = """\
resources:
  old: {agent: 'test:Old', meta: {target-role: stopped}}
  app: {agent: clusterd:Process, params: {command: "tail -f /dev/null > /dev/null"}}
"""


def test_other_changes_work_with_a_warning_and_leave_its_operations_alone() -> None:
    with machines("n1") as (node,):
        node.bootstrap()
        agent = node.agent("Old", AGENT)
        assert node.apply(TEXT).returncode == 0
        (passphrase := node.directory / "passphrase").write_text("a long passphrase")
        backup = (str(node.directory / "backup"), f"--passphrase-file={passphrase}")
        node.must("cluster", "backup", *backup)
        agent.unlink()

        node.must("cluster", "restore", *backup, "--replace", "--yes")
        node.must("cluster", "confirm-restore", "--yes")
        updated = node.must("resource", "update", "app", "stop_timeout=3s")
        node.must("resource", "stop", "app", "--wait")
        node.must("resource", "delete", "old")

        assert "`ocf:test:Old` is not installed" in updated.stderr
        assert "old" not in updated.stdout
        assert node.resource("app")["state"] == "stopped"
