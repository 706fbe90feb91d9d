"""An imported CIB on a real one-node cluster, and what `cibadmin` says about it."""

import bz2
import os
import subprocess

import pytest
from lxml import etree

from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process

CIB = """\
<configuration>
  <nodes><node id="1" uname="n1.example.org"/></nodes>
  <resources>
    <clone id="all"><primitive id="job" class="OCF" provider="clusterd" type="Dummy"/>
    </clone>
  </resources>
  <constraints>
    <rsc_location id="drbd-fence-by-handler-r0-all" rsc="all">
      <rule id="r" role="Promoted" score="-INFINITY">
        <expression id="e" attribute="#uname" operation="ne" value="n1"/>
      </rule>
    </rsc_location>
  </constraints>
  <alerts><alert id="a" path="{directory}/script">
    <recipient id="log" value="{directory}/told"/>
  </alert></alerts>
</configuration>"""
SCRIPT = '#!/bin/sh\necho "$CRM_alert_task $CRM_alert_rsc" >>"$CRM_alert_recipient"\n'


def cibadmin(node: LocalDaemon, *words: str) -> subprocess.CompletedProcess[bytes]:
    """Run the daemon's `cibadmin`."""
    (program,) = node.directory.glob("*/tools/cibadmin")
    return subprocess.run(
        [program, *words], capture_output=True, check=False, env={"PATH": os.defpath}
    )


def test_imported_cib_runs_alerts_and_is_visible_to_cibadmin() -> None:
    with machines("n1") as (node,):
        script, told = node.directory / "script", node.directory / "told"
        script.write_text(SCRIPT)
        script.chmod(0o755)
        file = node.directory / "cib.bz2"
        file.write_bytes(bz2.compress(CIB.format(directory=node.directory).encode()))
        node.bootstrap()

        applied = node.apply(node.must("config", "import", str(file)).stdout)

        assert applied.returncode == 0, applied.stderr
        assert "stands for member n1" in applied.stdout + applied.stderr
        node.wait("the job", lambda: node.resource("all")["state"] == "started")
        names = ("node", "attr", "list", "--kind", "cluster", "-o", "json")
        node.wait("the alert", lambda: '"alerts-log"' in node.ctl(*names).stdout)
        node.must("resource", "stop", "all", "--yes")
        node.wait("an alert", lambda: told.exists() and "stop job" in told.read_text())

        node.must("node", "attr", "set", "n1", "c", "\x1b[31m", "--kind", "transient")
        whole = etree.fromstring(cibadmin(node, "-Ql").stdout)
        assert whole.findall("configuration/resources/clone/primitive[@id='job']")
        path = "//rsc_location[starts-with(@id,'drbd-fence-by-handler')]//expression"
        assert b'"#uname"' in cibadmin(node, "-Q", "--xpath", path).stdout
        refused = cibadmin(node, "-C", "-o", "constraints", "-X", "<rsc_order id='o'/>")
        assert refused.returncode == 3
        assert b"only one location constraint" in refused.stderr
