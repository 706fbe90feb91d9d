"""Real daemons: the status after a join, with a missing agent and without quorum."""

import signal

import pytest

from scripts.lab.waiting import wait_until
from tests.process.local_daemon import machines
from tests.process.remote_cluster import request

pytestmark = [pytest.mark.process, pytest.mark.variation]

AGENT = """\
case "$1" in
meta-data) cat <<'XML'
<resource-agent name="App"><version>1</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s"/></actions></resource-agent>
XML
;;
start) touch "$0.running";;
stop) rm -f "$0.running";;
monitor) [ -e "$0.running" ] || exit 7;;
esac"""
SERVICE = """
resources:
  app: {agent: clusterd:Process, params: {command: sleep 600, workdir: WORKDIR}}
"""


@pytest.mark.long
def test_non_voter_reports_a_missing_agent_and_then_the_lost_quorum() -> None:
    with machines("n1", "n2") as (voter, other):
        voter.agent("App", AGENT)
        voter.bootstrap()
        other.join(voter.token())
        voter.wait("two votes", lambda: voter.status()["quorum"]["votes"] == 2)
        voter.wait(
            "one vote", lambda: not voter.ctl("quorum", "vote", "n2", "off").returncode
        )
        assert not voter.apply("resources: {app: {agent: 'ocf:test:App'}}").returncode

        def problems() -> list[tuple[str, str]]:
            return [(e["text"], e["cause"]) for e in other.status()["problems"]]

        missing = ("app cannot fail over", "app (ocf:test:App) is not installed on n2")
        other.wait("the warning", lambda: problems() == [missing])

        voter.stop(signal.SIGKILL)
        other.wait("no quorum", lambda: other.status()["last_known"])

        assert "NO QUORUM 0/1" in other.ctl("status").stdout.splitlines()[0]
        check = other.ctl("status", "--check")
        assert check.stdout.startswith("CLUSTER CRITICAL: no quorum")
        assert "clusterd_status_last_known 1.0" in other.must("metrics").stdout


def test_standby_that_cannot_start_a_resource_is_reported_and_not_used() -> None:
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        second.join(first.token())
        workdir = first.directory / "work"
        workdir.mkdir()
        applied = first.apply(SERVICE.replace("WORKDIR", str(workdir)))
        assert applied.returncode == 0, applied.stderr

        def places() -> list[str]:
            (app,) = first.status()["resources"]
            return app["nodes"] if app["state"] == "started" else []

        def causes() -> list[str]:
            found = first.status()["problems"]
            return [each["cause"] for each in found if each["what"] == "app"]

        first.wait("the start", places)
        workdir.rmdir()
        cause = f"app cannot start on n2: directory `{workdir}` not found"
        wait_until("the problem", lambda: causes() == [cause], timeout=90, interval=0.5)

        assert "E-LAST-HOME" in first.ctl("standby", "n1").stderr
        assert "E-LAST-HOME" in first.ctl("move", "app").stderr
        assert places() == ["n1"]

        workdir.mkdir()
        first.must("move", "app", "--wait")
        assert (places(), causes()) == (["n2"], [])


def test_node_is_online_when_its_join_returns() -> None:
    with machines("n1", "n2", "c1") as (first, second, remote):
        first.bootstrap()

        for node, options in ((second, ()), (remote, ("--remote",))):
            assert node.join(first.token(*options)).returncode == 0

            status = request(node, "status")
            assert (status["health"], status["problems"]) == ("OK", [])
