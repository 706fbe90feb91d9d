"""A promotable clone on three daemons: promoted, killed, failed over; and its tools."""

import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from subprocess import CompletedProcess

import pytest
from jsonschema import Draft202012Validator

from tests.fakes.console import console
from tests.process.local_daemon import ROOT, LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.smoke]

CONFIGURATION = """\
cluster: {name: demo}
resources:
  db:
    agent: "test:Stateful"
    params: {journal: JOURNAL}
    operations:
      # It has no process, so a failover waits for these two.
      demote: {timeout: 4s}
      stop: {timeout: 4s}
      monitor:
        - {interval: 2s, role: promoted}
        - {interval: 3s, role: unpromoted}
clones:
  dbs: {resource: db, promotable: true, notify: true}
"""


def roles(node: LocalDaemon) -> dict[str, str]:
    """Return the role of the copy on each node, as `node` sees it."""
    members = node.resource("dbs")["members"]
    return {each["nodes"][0]: each["role"] for each in members if each["nodes"]}


def promoted(node: LocalDaemon) -> list[str]:
    """Return where a copy is promoted."""
    return sorted(name for name, role in roles(node).items() if role == "promoted")


def tool(node: LocalDaemon, *words: str) -> CompletedProcess[str]:
    """Call a helper command as an agent on `node` would."""
    path = node.folder / "data/tools" / words[0]
    return subprocess.run(
        [path, *words[1:]],
        env={"OCF_RESOURCE_INSTANCE": "db", "PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
        timeout=20.0,
        check=False,
    )


def said(node: LocalDaemon, *words: str) -> str:
    """Return what a helper command prints; it must succeed."""
    done = tool(node, *words)
    assert done.returncode == 0, done
    return done.stdout


def _role_file(node: LocalDaemon) -> Path:
    return node.folder / "scratch/db.stateful"


def _install(node: LocalDaemon) -> None:
    """Give each machine of the test files of its own."""
    scratch = node.folder / "scratch"
    node.agent(
        "Stateful",
        f'HA_RSCTMP={scratch} exec {ROOT}/resource_agents/Stateful "$1"',
    )


@pytest.fixture(scope="module")
def nodes() -> Iterator[list[LocalDaemon]]:
    """Run three daemons with a promotable clone; every test leaves one promoted."""
    with machines("n1", "n2", "n3") as built:
        for each in built:
            _install(each)
        first, *others = built
        first.found()
        for each in others:
            assert each.join(first.token()).returncode == 0
        journal = first.folder.parent / "journal"
        applied = first.apply(CONFIGURATION.replace("JOURNAL", str(journal)))
        assert applied.returncode == 0, applied.stderr
        first.wait("three copies", lambda: len(roles(first)) == 3)
        first.wait("one promoted", lambda: len(promoted(first)) == 1)
        yield built


@pytest.fixture(autouse=True)
def healthy(nodes: list[LocalDaemon]) -> None:
    expected = ["promoted", "unpromoted", "unpromoted"]
    nodes[0].wait(
        "three instances, one promoted, before the test",
        lambda: sorted(roles(nodes[0]).values()) == expected,
    )


def _by_name(nodes: list[LocalDaemon], name: str) -> LocalDaemon:
    return next(each for each in nodes if each.name == name)


def test_one_copy_is_promoted_by_the_score_its_agent_set(
    nodes: list[LocalDaemon],
) -> None:
    """The agent said it through crm_attribute -p, the scheduler heard it."""
    (place,) = promoted(nodes[0])

    nodes[0].wait(
        "the score of a promoted copy",
        lambda: (
            said(nodes[0], "crm_attribute", "-p", "db", "-N", place, "-G", "-q")
            == "10\n"
        ),
    )
    assert sorted(roles(nodes[0]).values()) == ["promoted", "unpromoted", "unpromoted"]


def test_people_see_which_copy_is_promoted(nodes: list[LocalDaemon]) -> None:
    """In the line of the clone."""
    (place,) = promoted(nodes[0])

    assert f"Promoted {place}; Unpromoted" in nodes[0].must("status").stdout


READING = """
status; node list; node show n1; node attr list; node link list n2; quorum status
cluster info; cluster health; resource list; resource show dbs; resource failcount
resource relations db; constraint list; group list; clone list; tag list
property list --all; property show no-quorum-policy; config show; config log
config diff --version 1; explain db; explain db --why-not n2; simulate --node-fail n1
fencing status; fencing history; fencing device list; operation list; history
events; user list; user whoami; version; metrics; wait; cleanup db --dry-run
standby n1 --dry-run; resource stop dbs --dry-run; node show n9; status n9
"""


def test_every_answer_fits_the_published_schema(
    nodes: list[LocalDaemon], tmp_path: Path
) -> None:
    """Also a refusal, and each line of a stream."""
    schema = json.loads((ROOT / "docs/reference/documents.schema.json").read_text())
    validator = Draft202012Validator(schema)
    lines = [each.strip() for each in READING.replace("\n", ";").split(";") if each]
    socket = str(nodes[0].folder / "run/api.sock")

    for line in lines:
        (said,) = console(socket, tmp_path, f"{line} -o json")
        many = said.stdout.splitlines() if line == "events" else [said.stdout]
        for text in many:
            wrong = [each.message for each in validator.iter_errors(json.loads(text))]
            assert not wrong, f"{line}: {wrong}"


def test_copies_hear_of_each_other(nodes: list[LocalDaemon]) -> None:
    """Before and after the promotion, all three."""
    journal = (nodes[0].folder.parent / "journal").read_text().splitlines()

    assert sum(line.startswith("pre-promote") for line in journal) >= 3
    assert sum(line.startswith("post-promote") for line in journal) >= 3


def test_agents_learn_who_is_there(nodes: list[LocalDaemon]) -> None:
    """Formats as agents cut them up."""
    first = nodes[0]

    assert said(first, "crm_node", "-n") == "n1\n"
    assert said(first, "crm_node", "-l") == "1 n1 member\n2 n2 member\n3 n3 member\n"
    assert said(first, "crm_node", "-p") == "n1 n2 n3 \n"
    assert said(first, "crm_node", "-q") == "1\n"
    assert said(first, "crm_node", "-i") == "1\n"


def test_agents_find_the_promoted_copy(nodes: list[LocalDaemon]) -> None:
    """The very expressions of galera, redis and pgsql."""
    seen = said(nodes[0], "crm_mon", "-1", "--output-as=xml")
    pattern = (
        r'resource.*id="db".* role="(Promoted|Master)".* active="true"'
        r'.* orphaned="false".* failed="false"'
    )

    assert len(re.findall(pattern, seen)) == 1
    assert len(re.findall(r'<node name="n\d" .* online="true"', seen)) == 3


def test_agents_keep_attributes(nodes: list[LocalDaemon]) -> None:
    """Set on one node, read on another; gone when deleted."""
    first, second, _ = nodes
    words = ("crm_attribute", "-N", "n2", "-l", "reboot", "--name", "db-bootstrap")

    said(first, *words, "-v", "true")
    second.wait("the value", lambda: tool(second, *words, "-q").stdout == "true\n")
    shown = said(first, *words)
    said(first, *words, "-D")

    assert shown == "scope=status  name=db-bootstrap value=true\n"
    gone = tool(first, *words, "--quiet")
    assert (gone.returncode, gone.stdout) == (105, "")
    assert len(gone.stderr.splitlines()) == 1


def test_agents_keep_what_concerns_all(nodes: list[LocalDaemon]) -> None:
    """As mysql and redis do with their replication."""
    place = ("--type", "crm_config", "-s", "mysql_replication")
    words = ("crm_attribute", *place, "--name", "db_REPL_INFO")

    said(nodes[0], *words, "-v", "n1|bin.001|4")

    assert said(nodes[0], *words, "--query", "-q") == "n1|bin.001|4\n"


def test_agents_update_and_ask_by_attrd_updater(nodes: list[LocalDaemon]) -> None:
    """Never heard of is not the same as deleted."""
    first = nodes[0]
    never = tool(first, "attrd_updater", "-n", "db-never", "-Q")

    said(first, "attrd_updater", "-p", "-n", "db-gtid", "-U", "0-1-5")
    shown = said(first, "attrd_updater", "-p", "-n", "db-gtid", "-Q")
    said(first, "attrd_updater", "-n", "db-gtid", "-D")
    deleted = said(first, "attrd_updater", "-p", "-n", "db-gtid", "-Q")

    assert never.returncode == 78
    assert shown == 'name="db-gtid" host="n1" value="0-1-5"\n'
    assert deleted == 'name="db-gtid" host="n1" value=""\n'


def test_a_dampened_value_is_seen_by_its_node_at_once(nodes: list[LocalDaemon]) -> None:
    """The cluster hears of it when it has rested."""
    first, second, _ = nodes
    words = ("attrd_updater", "-n", "pingd", "-d", "2s", "-U", "100")

    said(first, *words)
    here = said(first, "attrd_updater", "-n", "pingd", "-Q")
    there = tool(second, "attrd_updater", "-n", "pingd", "-Q", "-N", "n1").returncode

    assert here == 'name="pingd" host="n1" value="100"\n'
    assert there == 78
    ask = ("attrd_updater", "-n", "pingd", "-Q", "-N", "n1")
    second.wait("the value", lambda: tool(second, *ask).stdout == here)


def test_agents_search_the_cib(nodes: list[LocalDaemon]) -> None:
    """The very path of rabbitmq-cluster."""
    words = ("crm_attribute", "-N", "n1", "-l", "reboot", "--name", "rmq")
    said(nodes[0], *words, "-v", "rabbit@n1")

    path = "//node_state[@crmd='online']//nvpair[@name='rmq']"
    line = said(nodes[0], "cibadmin", "-Q", "--xpath", path)

    assert line == '<nvpair id="status-1-rmq" name="rmq" value="rabbit@n1"/>\n'
    missing = tool(nodes[0], "cibadmin", "-Q", "--xpath", "//nvpair[@name='no']")
    assert missing.returncode == 105


def test_a_promoted_copy_that_dies_is_promoted_again(nodes: list[LocalDaemon]) -> None:
    """Its score says that it was the best; it is as good again when it runs."""
    (place,) = promoted(nodes[0])
    broken = _by_name(nodes, place)
    _role_file(broken).unlink()

    nodes[0].wait("a recovery", lambda: _role_file(broken).exists())
    nodes[0].wait("one promoted", lambda: len(promoted(nodes[0])) == 1)
    nodes[0].wait("three copies", lambda: len(roles(nodes[0])) == 3)


def test_when_the_promoted_node_dies_another_is_promoted(
    nodes: list[LocalDaemon],
) -> None:
    """Only when its lease has certainly ended; there is never a second one."""
    (place,) = promoted(nodes[0])
    victim = _by_name(nodes, place)
    witness = next(each for each in nodes if each is not victim)

    for pid in victim.processes():
        os.kill(pid, signal.SIGKILL)

    def is_elsewhere() -> bool:
        found = promoted(witness)
        return len(found) == 1 and found != [place]

    witness.wait("another promoted", is_elsewhere)
