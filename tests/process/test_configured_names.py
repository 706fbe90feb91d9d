"""A configuration names a member without declaring it, and a script by its path."""

import json
import os
import re

import pytest

from clusterd.api.access_file import parse_access_file
from clusterd.api.tls_client import TlsClient
from clusterd.model.pair import TWO_NODES
from tests.process.local_daemon import machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

SCRIPT = """\
#!/bin/sh
### BEGIN INIT INFO
# Short-Description: private words
### END INIT INFO
echo "$1" >> "$0.calls"
case "$1" in
start) touch "$0.on";;
stop) rm -f "$0.on";;
status) test -e "$0.on" || exit 3;;
esac
"""
PREFERS = """\
cluster: {name: demo}
resources:
  w: {agent: clusterd:Dummy}
constraints:
  location:
    - {resource: w, node: n2, score: 100}
"""


@pytest.fixture(scope="module")
def nodes():
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        # Until then, the failover wait in a preview still changes.
        first.must("wait", second.name, "--for=online")
        yield first, second


def script_resource(standard, path):
    return (
        f"cluster: {{name: demo}}\nresources:\n  gate: {{agent: '{standard}:{path}'}}\n"
    )


def test_role_read_neither_runs_nor_detects_a_file(nodes, tmp_path):
    first, script = nodes[0], tmp_path / "gate"
    script.write_text(SCRIPT)
    script.chmod(0o755)
    os.mkfifo(tmp_path / "fifo")
    file = tmp_path / "eve.access"
    file.write_text(first.must("user", "create", "eve", "--role", "read").stdout)
    reader = TlsClient(parse_access_file(file.read_text()), file)

    for standard in ("lsb", "service", "heartbeat", "fence"):
        answers = {
            json.dumps(reader.request("config-diff", {"text": text}, 30.0)).replace(
                path, "PATH"
            )
            for path in (f"{tmp_path}/{each}" for each in ("gate", "fifo", "none"))
            for text in [script_resource(standard, path)]
        }
        assert len(answers) == 1, answers

    assert not script.with_suffix(".calls").exists()


def test_imported_script_runs_by_its_path(nodes, tmp_path):
    first, script = nodes[0], tmp_path / "gate"
    cib = tmp_path / "cib.xml"
    cib.write_text(
        "<cib><configuration><crm_config/><nodes/><resources>"
        f'<primitive id="gate" class="lsb" type="{script}"/>'
        "</resources><constraints/></configuration><status/></cib>"
    )
    text = first.must("config", "import", str(cib)).stdout
    refused = first.apply(text)
    assert f"{script}` is not an executable file" in refused.stdout + refused.stderr

    script.write_text(SCRIPT)
    script.chmod(0o755)
    done = first.apply(text)

    assert done.returncode == 0, done.stdout + done.stderr
    first.wait("the start", lambda: first.resource("gate")["state"] == "started")
    assert script.with_suffix(".on").exists()
    first.must("resource", "stop", "gate", "--wait")
    assert not script.with_suffix(".on").exists()


def test_member_can_be_named_until_after_its_removal(nodes, tmp_path):
    """It removes n2, so it comes last."""
    first, second = nodes
    file = tmp_path / "site.yaml"
    file.write_text(PREFERS)
    warnings = first.must("config", "validate", str(file)).stderr
    assert re.findall(r"warning\[\w+\]: (.*)", warnings) == [TWO_NODES], warnings
    assert "C104" in first.must("config", "validate", str(file), "--offline").stderr
    assert "unknown node `n9`" in first.apply(PREFERS.replace("n2", "n9")).stderr

    assert first.apply(PREFERS).returncode == 0
    first.wait("the start on n2", lambda: first.resource("w")["nodes"] == ["n2"])
    version = json.loads(first.must("config", "show", "-o", "json").stdout)["version"]
    second.must("cluster", "leave", "--yes")

    first.must("resource", "rename", "w", "web", "--yes", "--no-wait")
    assert "n2" in first.must("constraint", "list").stdout
    first.must("config", "export")
    assert first.apply(PREFERS.partition("constraints")[0]).returncode == 0
    first.must("config", "rollback", str(version), "--yes", "--no-wait")
    assert first.must("config", "show").stdout.strip() == PREFERS.strip()
