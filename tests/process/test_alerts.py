"""The `Alert` agent in real clusters."""

import json
import re
import shlex
import signal
import subprocess
import time
from pathlib import Path

import pytest

from clusterd.api.client import LocalClient
from clusterd.views.incident_rules import HOLD
from scripts.lab.waiting import wait_until
from tests.fakes.alert_receivers import Receiver, Smtp, Webhook, receiving
from tests.lab.howto.page import section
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


CHECKED = """\
resources:
  vip: {agent: clusterd:Dummy}
  database:
    agent: clusterd:Check
    params: {command: test ! -e DIRECTORY/broken-n1}
    rules:
      - when: {attribute: "#uname", value: n2}
        params: {command: test ! -e DIRECTORY/broken-n2}
clones:
  databases: {resource: database}
constraints:
  location: [{resource: vip, check: database}]
"""


class Host(LocalDaemon):
    """A daemon whose agents have a state directory of their own."""

    def __init__(self, directory: Path, name: str) -> None:
        super().__init__(directory, name)
        if subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
            pytest.skip("needs a mount namespace")
        own, shared = directory / "state", "/run/resource-agents"
        mount = f"mkdir -p {own} {shared} && mount --bind {own} {shared}"
        self.wrapper = ("unshare", "--mount", "sh", "-c", f'{mount} && exec "$@"', "sh")


def _cluster(first: LocalDaemon, *others: LocalDaemon) -> None:
    """Form a cluster with the default timing, and run a checked resource."""
    words = ("--cluster", "demo", "--name", first.name, "--address", first.address)
    first.must("cluster", "init", *words, "--timing", "default")
    first.wait("a coordinator", lambda: first.status()["coordinator"] is not None)
    for each in others:
        assert each.join(first.token()).returncode == 0
    applied = first.apply(CHECKED.replace("DIRECTORY", str(first.directory)))
    assert applied.returncode == 0, applied.stderr
    first.wait("vip", lambda: first.resource("vip")["state"] == "started")


def _follow_howto(node: LocalDaemon, title: str, old: str = "", new: str = "") -> str:
    """Run a section's command with the address of the test's receiver."""
    (command,) = re.findall(r"^n1# clusterctl (.*)", section("monitor.md", title), re.M)
    return node.must(*shlex.split(command.replace(old, new))).stdout


def _incidents(hook: Receiver, what: str) -> list[str]:
    """Return the phases of the first incident whose headline is about `what`."""
    alerts = [e for each in hook.received for e in (each, *each.get("more", ()))]
    found = [each for each in alerts if "incident" in each]
    first = [e["incident"]["id"] for e in found if e["problem"]["what"] == what][:1]
    return [e["incident"]["phase"] for e in found if e["incident"]["id"] in first]


def _told(hook: Receiver) -> list[str]:
    """Return the problems, ends and failovers that a webhook has received."""
    alerts = (
        e for message in hook.received for e in (message, *message.get("more", ()))
    )
    return [
        f"{e['kind']} {e['problem']['kind']} {e['problem']['what']}"
        if "problem" in e
        else f"failover {' '.join(e['subjects'])}"
        for e in alerts
        if e["kind"] in ("problem", "resolved", "failover")
    ]


class _Reader:
    """Waits for exactly the expected alerts, step by step."""

    def __init__(self, node: LocalDaemon, hook: Receiver) -> None:
        self._node, self._hook, self._read = node, hook, 0

    def expect(self, *alerts: str) -> None:
        def new() -> list[str]:
            return _told(self._hook)[self._read :]

        try:
            self._node.wait(str(alerts), lambda: len(new()) >= len(alerts))
        finally:
            assert sorted(new()) == sorted(alerts), self._hook.received
        self._read += len(alerts)


@pytest.mark.variation
@pytest.mark.light
def test_pair_reports_checks_failovers_and_the_loss_of_the_sender() -> None:
    with (
        machines("n1", "n2", kind=Host) as nodes,
        receiving(Webhook) as hook,
        receiving(Webhook) as pager,
        receiving(Smtp) as mail,
    ):
        n1 = nodes[0]
        _cluster(*nodes)
        url = f"http://{pager.address}"
        _follow_howto(n1, "Alerts to a script or webhook", "https://chat.example", url)
        _follow_howto(n1, "Alerts by mail", "mail.example.org", mail.address)
        assert _follow_howto(n1, "Test an alert").count("accepted") == 4
        mail.refused["ops@example.org"] = b"550 unknown user"
        refusal = n1.ctl("alert", "test", "mail", "-o", "json")
        mail.refused.clear()
        assert (refusal.returncode, "550 unknown user" in refusal.stdout) == (2, True)
        n1.must(
            "resource", "create", "all", "clusterd:Alert", f"url=http://{hook.address}"
        )
        reader = _Reader(n1, hook)
        reader.expect("problem no-failover the cluster")
        (holder,) = n1.resource("vip")["nodes"]
        idle = "n2" if holder == "n1" else "n1"
        broken = {name: n1.directory / f"broken-{name}" for name in (holder, idle)}

        broken[idle].touch()
        reader.expect("problem resource-degraded database")
        broken[idle].unlink()
        reader.expect("resolved resource-degraded database")
        broken[holder].touch()
        reader.expect(
            f"failover vip {holder} {idle}", "problem resource-degraded database"
        )
        broken[idle].touch()
        reader.expect(
            "problem resource-not-running vip", "problem resource-degraded database"
        )

        history = n1.must("history").stdout
        assert "alerts-" not in history
        assert "clusterd-alerts" not in history
        events = n1.must("events").stdout
        assert f"{holder}: check database fails" in events
        moved = f"vip moved from {holder} to {idle}: {holder}: check database fails"
        assert f"failover: {moved}" in str(hook.received)

        def is_mailed() -> bool:
            subjects = (each["Subject"] for each in mail.received)
            return any("error: vip is down" in each for each in subjects)

        n1.wait("the incident", lambda: is_mailed() and bool(_incidents(pager, "vip")))

        (name,) = n1.resource("all")["nodes"]
        sender, survivor = nodes if name == "n1" else reversed(nodes)
        sender.stop(signal.SIGKILL)
        lost = "problem no-quorum quorum"
        survivor.wait("the survivor's alert", lambda: lost in _told(hook))
        assert f"{survivor.name} has no quorum" in survivor.must("history").stdout
        time.sleep(HOLD)  # The alerts may have noticed the loss a moment earlier.
        for each in broken.values():
            each.unlink()
        sender.start()
        survivor.wait(
            "the record", lambda: "no quorum for" in survivor.must("history").stdout
        )
        ends = {"resolved no-quorum quorum", "resolved resource-not-running vip"}
        survivor.wait("the ends", lambda: ends <= {*_told(hook)})

        told = _told(hook)
        assert told.count(lost) == told.count("problem no-failover the cluster") == 1
        assert told.count("problem resource-not-running vip") == 1
        wait_until(
            "the incident's end",
            lambda: "resolved" in _incidents(pager, "vip"),
            timeout=120,
        )
        assert _incidents(pager, "vip") in (
            ["opened", "resolved"],
            ["opened", "updated", "resolved"],
        )


@pytest.mark.long
def test_planned_work_sends_nothing_and_a_lost_sender_is_replaced() -> None:
    with machines("n1", "n2", "n3", kind=Host) as nodes, receiving(Webhook) as hook:
        n1 = nodes[0]
        _cluster(*nodes)
        n1.must(
            "resource",
            "create",
            "pager",
            "clusterd:Alert",
            f"url=http://{hook.address}",
        )
        n1.must("move", "pager", "n3", "--yes")
        for words in (
            *("standby n3", "online n3", "move vip n2", "resource restart vip"),
            *("maintenance on", "maintenance off", "move pager n2"),
        ):
            n1.must(*words.split(), "--yes")
        n1.must("cluster", "hand-over")
        nodes[2].reload()
        time.sleep(HOLD + 3)
        assert _told(hook) == []

        reader = _Reader(n1, hook)
        (n1.directory / "broken-n1").touch()  # The check of n3 reads this too.
        reader.expect("problem resource-degraded database")
        (n1.directory / "broken-n1").unlink()
        reader.expect("resolved resource-degraded database")
        nodes[1].stop(signal.SIGKILL)

        def has_moved() -> bool:
            return any(each.startswith("failover vip n2") for each in _told(hook))

        n1.wait("the failover", has_moved)
        n1.wait("the lost node", lambda: "problem node-down node n2" in _told(hook))
        nodes[1].start()
        n1.wait("its return", lambda: "resolved node-down node n2" in _told(hook))
        assert _told(hook).count("problem node-down node n2") == 1


@pytest.mark.long
def test_secret_url_is_retried_and_a_new_alert_begins_at_its_creation() -> None:
    with machines("n1", kind=Host) as (node,), receiving(Webhook) as hook:
        _cluster(node)
        secret = {"name": "hook", "value": f"http://{hook.address}/hidden-token"}
        LocalClient(str(node.directory / "run/api.sock")).request("secret-set", secret)
        create = ("resource", "create", "pager", "clusterd:Alert", "url=secret:hook")
        node.must(*create)
        hook.is_down = True
        (node.directory / "broken-n1").touch()
        node.wait("the error", lambda: "HTTP status 503" in str(node.status()))
        assert "hidden-token" not in f"{node.status()}{node.log}"
        assert node.processes("hidden-token") == []
        hook.is_down = False
        node.wait(
            "the retry", lambda: "problem resource-not-running vip" in _told(hook)
        )

        node.stop()
        (node.directory / "broken-n1").unlink()
        node.start()
        node.wait("the end", lambda: "resolved resource-not-running vip" in _told(hook))
        assert _told(hook).count("problem resource-not-running vip") == 1

        node.must("resource", "delete", "pager", "--yes")
        node.must("resource", "stop", "vip", "--yes")
        hook.received.clear()
        node.must(*create)
        names = ("node", "attr", "list", "--kind", "cluster", "-o", "json")
        node.wait("its position", lambda: '"alerts-pager"' in node.ctl(*names).stdout)
        node.must("resource", "start", "vip", "--yes")
        version = node.status()["config"]["version"]
        node.wait("an alert", lambda: bool(hook.received))
        assert hook.received[0]["text"].split()[1] == f"v{version}"
