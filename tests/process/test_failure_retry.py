"""A real daemon retries a failed start or stop, and shows the next attempt."""

from collections.abc import Iterator

import pytest

from tests.process.local_daemon import LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

AGENT = """
case $1 in
meta-data) echo '<resource-agent name="Needy"><version>1.1</version><parameters/>
  <actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
  <action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>' ;;
start) [ -e DIR/ready ] || exit 2; touch DIR/running ;;
stop) rm -f DIR/running ;;
monitor) [ -e DIR/running ] || exit 7 ;;
esac
"""


@pytest.fixture
def node() -> Iterator[LocalDaemon]:
    with machines("n1") as (only,):
        only.bootstrap()
        yield only


def _shows_next_attempt(node: LocalDaemon, *command: str) -> bool:
    return "next attempt in" in " ".join(node.ctl(*command).stdout.split())


@pytest.mark.long
def test_resource_starts_once_the_cause_is_gone(node: LocalDaemon) -> None:
    node.agent("Needy", AGENT.replace("DIR", str(node.directory)))
    applied = node.apply("resources: {job: {agent: 'test:Needy'}}")
    assert applied.returncode == 0, applied.stderr

    node.wait("status", lambda: _shows_next_attempt(node, "status"))
    node.wait("explain", lambda: _shows_next_attempt(node, "explain", "job"))
    (node.directory / "ready").touch()

    node.wait("the start", lambda: node.resource("job")["state"] == "started")
    assert node.status()["failures"] == []


def test_resource_returns_after_an_outage_in_which_every_action_returns_6(
    node: LocalDaemon,
) -> None:
    outage = node.directory / "outage"
    agent = f'[ "$1" != meta-data ] && [ -e {outage} ] && exit 6\n{AGENT}'
    node.agent("Needy", agent.replace("DIR", str(node.directory)).replace("10s", "1s"))
    (node.directory / "ready").touch()
    assert node.apply("resources: {job: {agent: 'test:Needy'}}").returncode == 0
    node.wait("the start", lambda: node.resource("job")["state"] == "started")

    outage.touch()
    node.wait("the block", lambda: node.resource("job")["state"] == "blocked")
    (failure,) = node.status()["failures"]
    outage.unlink()

    assert failure["reason"].startswith("exit 6; the stop still fails")
    node.wait("its return", lambda: node.resource("job")["state"] == "started")
