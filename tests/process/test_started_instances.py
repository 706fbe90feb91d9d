"""A real daemon stops what it started, after a new runner and after a removal."""

import os
import signal

import pytest

from tests.process.local_daemon import machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

# It finds its instance by `place`, and like a database agent needs notify=true.
AGENT = """\
case $1 in
meta-data) cat <<END
<?xml version="1.0"?>
<resource-agent name="Replica" version="1.0"><version>1.1</version>
<longdesc lang="en">A replica.</longdesc><shortdesc lang="en">A replica</shortdesc>
<parameters><parameter name="place"><longdesc lang="en">A file.</longdesc>
<shortdesc lang="en">A file</shortdesc><content type="string"/></parameter></parameters>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="notify" timeout="20s"/><action name="monitor" timeout="20s"/></actions>
</resource-agent>
END
    exit 0 ;;
monitor) test -e "$OCF_RESKEY_place" || exit 7; exit 0 ;;
start|stop) ;;
*) exit 0 ;;
esac
test "$OCF_RESKEY_CRM_meta_notify" = true || exit 5
if test "$1" = start; then exec touch "$OCF_RESKEY_place"; fi
test -e "$OCF_RESKEY_place.busy" && exit 1
rm -f "$OCF_RESKEY_place"
"""
TEXT = """\
cluster:
  properties: {{failure-retry: false}}  # A repeated stop would race with the cleanup.
resources:
  db: {{agent: "test:Replica", params: {{place: {place}}}}}
clones:
  dbs: {{resource: db, notify: true}}
"""


def test_change_outlasts_a_new_runner_and_failed_removal_is_reported(tmp_path):
    old, new, busy = (tmp_path / each for each in ("old", "new", "new.busy"))
    with machines("n1") as (node,):
        node.agent("Replica", AGENT)
        node.bootstrap()
        assert node.apply(TEXT.format(place=old)).returncode == 0
        node.wait("the first start", old.exists)
        node.must("wait")
        node.must("maintenance", "on", "--wait")
        assert node.apply(TEXT.format(place=new)).returncode == 0

        for pid in node.processes("clusterd.runner"):
            os.kill(pid, signal.SIGKILL)
        node.wait("a new runner", lambda: "runner-anew" in node.log)
        node.must("maintenance", "off")

        node.wait("the change", lambda: new.exists() and not old.exists())
        node.must("wait")
        busy.touch()
        node.must("resource", "delete", "dbs", "--yes", "--no-wait")
        node.wait("the failed stop", lambda: _errors(node))
        assert _errors(node) == ["db was removed, but may still be running on n1"]
        assert node.ctl("status", "--check").returncode == 1

        busy.unlink()
        node.must("cleanup", "db")
        node.wait("the stop", lambda: not new.exists() and not _errors(node))


def _errors(node):
    return [e["text"] for e in node.status()["problems"] if e["severity"] == "error"]
