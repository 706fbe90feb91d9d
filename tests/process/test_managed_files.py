"""Real daemons: agents and files reach late joiners, returning and remote members."""

import json
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from tests.process.local_daemon import LocalDaemon, machines
from tests.process.remote_cluster import request

pytestmark = pytest.mark.process

AGENT = """\
#!/bin/sh
here=$OCF_RESKEY_directory/$OCF_RESKEY_CRM_meta_on_node
case "$1" in
meta-data) cat <<'XML'
<resource-agent name="App" version="1"><version>1.1</version>
<longdesc lang="en">A test.</longdesc><shortdesc lang="en">A test</shortdesc>
<parameters>
<parameter name="directory"><content type="string"/></parameter>
<parameter name="config"><content type="string"/></parameter>
</parameters><actions><action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/>
<action name="meta-data" timeout="5s"/></actions></resource-agent>
XML
exit;;
start|stop|monitor) [ -n "$OCF_RESKEY_directory" ] || exit 6;;
*) exit 3;;
esac
echo "$1 @VERSION@ $(cat "$OCF_RESKEY_config")" >>"$here.calls"
case "$1" in
start) touch "$here.running";;
stop) rm -f "$here.running";;
monitor) [ -e "$here.running" ] || exit 7;;
esac
"""
CONFIGURATION = """\
resources:
  app: {{agent: "local:App", params: {{directory: {root}, config: {root}/etc/app.ini}}}}
clones:
  apps: {{resource: app}}
constraints:
  location:
    - {{resource: apps, when: {{attribute: role, value: compute}}, score: 0}}
"""


class Host(LocalDaemon):
    """A daemon that sees its own directory `etc` at a path common to all of them."""

    def __init__(self, directory: Path, name: str) -> None:
        super().__init__(directory, name)
        self.root, self.etc = directory.parent, directory / "etc"
        self.etc.mkdir()
        (self.root / "etc").mkdir(exist_ok=True)
        mount = shlex.join(["mount", "--bind", str(self.etc), str(self.root / "etc")])
        self.wrapper = ("unshare", "--mount", "sh", "-c", f'{mount} && exec "$@"', "sh")

    def calls(self) -> list[str]:
        """Return each call's action, agent version and file content."""
        file = self.root / f"{self.name}.calls"
        return file.read_text().splitlines() if file.exists() else []

    def install(self, version: str, *options: str) -> dict[str, str]:
        """Install the agent and its file; return the file's state on each node."""
        agent, file = self.root / "App", self.root / "app.ini"
        agent.write_text(AGENT.replace("@VERSION@", version))
        agent.chmod(0o755)
        file.write_text(version)
        self.must("agent", "install", str(agent), *options)
        path = str(self.root / "etc/app.ini")
        done = self.must("file", "install", str(file), path, "-o", "json")
        return {e["node"]: e["state"] for e in json.loads(done.stdout)["nodes"]}

    def findings(self) -> list[str]:
        """Return the problems that the health check `files` finds."""
        checks = request(self, "health")["checks"]
        texts = [e["text"] for e in checks if e["check"] == "files" and e["next"]]
        return [each.replace(str(self.root), "") for each in texts]

    def is_online_with_lease(self) -> bool:
        """Check the lease too: after a restart, `online` may be out of date."""
        own = next(e for e in request(self, "status")["nodes"] if e["lease"])
        return own["state"] == "online" and own["lease"]["valid"]

    def configure(self) -> None:
        """Run a clone of the agent on all full members and the compute nodes."""
        done = self.apply(CONFIGURATION.format(root=self.root))
        assert done.returncode == 0, done.stderr

    def wait_for_start(self, version: str) -> None:
        """Wait until this node has started the resource with that version."""
        self.wait("the start", lambda: f"start {version} {version}" in self.calls())


@pytest.fixture(autouse=True)
def _mount_namespaces():
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
        pytest.skip("needs root and mount namespaces")


def _join(voter: Host, node: Host, *options: str) -> None:
    done = node.join(voter.token(*options))
    assert done.returncode == 0, done.stderr


def test_file_keeps_the_mode_and_owner_of_the_one_that_it_replaces_on_another_node():
    with machines("n1", "n2", kind=Host) as (n1, n2):
        n1.bootstrap()
        _join(n1, n2)
        n2.wait("its lease", n2.is_online_with_lease)
        (n2.etc / "app.ini").write_text("password = old")
        (n2.etc / "app.ini").chmod(0o640)
        shutil.chown(n2.etc / "app.ini", "root", "daemon")
        (source := n1.root / "app.ini").write_text("password = new")
        source.chmod(0o644)

        n1.must("file", "install", str(source), str(n1.root / "etc/app.ini"))

        for file in (n1.etc / "app.ini", n2.etc / "app.ini"):
            assert file.read_text() == "password = new"
            assert (file.stat().st_mode & 0o777, file.group()) == (0o640, "daemon")


def test_late_joiner_and_remote_member_get_the_files_before_their_first_probe():
    with machines("n1", "n2", "r1", kind=Host) as (n1, n2, r1):
        n1.bootstrap()
        assert n1.install("v1") == {"n1": "current"}
        n1.must("file", "install", str(n1.root / "App"), str(n1.root / "etc/unused"))
        n1.configure()

        _join(n1, r1, "--remote", "--label", "role=compute")
        _join(n1, n2)

        for each in (n2, r1):
            each.wait_for_start("v1")
            assert each.calls()[0] == "monitor v1 v1"
        assert [each.name for each in r1.etc.iterdir()] == ["app.ini"]
        assert (n2.etc / "unused").exists()
        assert not request(n1, "state")["status"].get("fail_counts")


@pytest.mark.long
def test_returning_nodes_start_the_new_version_and_follow_rollback_and_removal():
    with machines("n1", "n2", "n3", "r1", kind=Host) as (n1, n2, n3, r1):
        (n3.etc / "app.ini").write_text("local")
        n1.bootstrap()
        for each in (n2, n3):
            _join(n1, each)
        _join(n1, r1, "--remote", "--label", "role=compute")
        n1.wait("three votes", lambda: n1.status()["quorum"]["votes"] == 3)
        n1.install("v1")
        n1.configure()
        for each in (n3, r1):
            each.wait_for_start("v1")
            each.end()
            for suffix in ("calls", "running"):
                (each.root / f"{each.name}.{suffix}").unlink()

        def online():
            return [e["name"] for e in n1.status()["nodes"] if e["state"] == "online"]

        n1.wait("the loss of n3", lambda: "n3" not in online())
        n1.wait("the loss of r1", lambda: "r1" not in online())
        states = n2.install("v2")
        assert [*states.values()] == ["current", "current", "offline", "offline"]
        for each in (n3, r1):
            each.start()
            each.wait_for_start("v2")
            # Until it has caught up, it resumes the monitors of its old session.
            calls = [e for e in each.calls() if not e.startswith("monitor v1")]
            assert calls[0] == "monitor v2 v2"
            assert all(call.endswith("v2 v2") for call in calls)

        assert n1.must(
            "file", "get", "local:App", "--previous"
        ).stdout == AGENT.replace("@VERSION@", "v1")
        n1.must("agent", "rollback", "local:App")
        for each in (n1, n2, n3, r1):
            assert " v1 " in (each.agents / "local/App").read_text()
        assert "is used by app" in n1.ctl("agent", "remove", "local:App").stderr
        assert n1.apply("resources: {}").returncode == 0
        n1.wait(
            "removal", lambda: not n1.ctl("agent", "remove", "local:App").returncode
        )
        n1.must("file", "remove", str(n1.root / "etc/app.ini"))

        assert not any(n1.root.glob("*.running"))
        n1.wait("no agent", lambda: not any(n1.root.glob("*/agents/local/App")))
        assert [each.read_text() for each in n1.root.glob("*/etc/*")] == ["local"]


@pytest.mark.long
def test_health_reports_differences_and_a_failed_write_is_retried():
    with machines("n1", "n2", kind=Host) as (n1, n2):
        n1.bootstrap()
        _join(n1, n2)
        n1.wait("two votes", lambda: n1.status()["quorum"]["votes"] == 2)

        def copy_by_hand(node):
            (node.etc / "app.ini").write_text(node.name)  # The agent triggers a start.
            agent = node.agent("App", AGENT.replace("@VERSION@", node.name))
            agent.parent.rename(node.agents / "local")

        copy_by_hand(n1)
        n1.configure()
        n1.wait_for_start("n1")
        n1.wait("the failed probe", lambda: "failed on n2" in n1.log)
        copy_by_hand(n2)
        n2.wait_for_start("n2")  # Without a cleanup.
        groups = "(used by apps) differs: one version on n1; another version on n2"
        assert n1.findings() == [
            f"file /etc/app.ini {groups}",
            f"agent ocf:local:App {groups}",
        ]

        n1.install("v1", "--no-lint")
        assert n1.findings() == []
        path, file = str(n1.root / "etc/app.ini"), n2.etc / "app.ini"
        file.write_text("edit")
        n2.stop(signal.SIGTERM)
        n2.start()
        edited = ["file /etc/app.ini was changed on n2: its content differs"]
        n1.wait("the edit", lambda: n1.findings() == edited)
        for each in (n1, n2):  # Without a quorum, both may have lost their leases.
            each.wait("a lease", each.is_online_with_lease)
        n1.must("wait")
        assert "local file saved as" in n1.must("file", "sync", path).stdout

        file.unlink()
        file.symlink_to("elsewhere")
        failed = n1.ctl("file", "sync", path)
        assert (failed.returncode, "symbolic link" in failed.stdout) == (1, True)
        file.unlink()
        n1.wait("the retry", lambda: n1.findings() == [])

        special = '</actions><special tag="clusterd-release">stop</special>'
        agent = n1.root / "App"
        agent.write_text(AGENT.replace("</actions>", special))
        n1.must("agent", "install", str(agent), "--no-lint", "--request-id", "x")
        assert "'declared_release': 'stop'" in str(request(n1, "state"))
        agent.write_text(AGENT.replace('name="config"', 'name="other"'))
        done = n1.must("agent", "install", str(agent), "--no-lint")
        assert "is not valid" in done.stderr

        n1.must("agent", "rollback", "local:App")
        n1.must("cluster", "stop", "--yes", "--wait")
        n1.must("cluster", "destroy", "--yes")
        n2.wait("the end", lambda: not (n2.data / "files.json").exists())
        assert file.read_text() == "v1"
