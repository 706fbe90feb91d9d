"""A promotable clone on three daemons: promotion, failover and the `crm_*` tools."""

import contextlib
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
      promote: {timeout: 120s}
      monitor:
        - {interval: 2s, role: promoted}
        - {interval: 3s, role: unpromoted}
clones:
  dbs: {resource: db, promotable: true, notify: true}
"""


def roles(node: LocalDaemon) -> dict[str, str]:
    """Return the role of the instance on each node, as `node` sees it."""
    members = node.resource("dbs")["members"]
    return {each["nodes"][0]: each["role"] for each in members if each["nodes"]}


def promoted(node: LocalDaemon) -> list[str]:
    """Return the nodes with a promoted instance."""
    return sorted(name for name, role in roles(node).items() if role == "promoted")


def tool(node: LocalDaemon, *words: str) -> CompletedProcess[str]:
    """Run a `crm_*` tool as an agent on `node` would."""
    path = node.directory / "data/tools" / words[0]
    return subprocess.run(
        [path, *words[1:]],
        env={"OCF_RESOURCE_INSTANCE": "db", "PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
        timeout=20.0,
        check=False,
    )


def tool_output(node: LocalDaemon, *words: str) -> str:
    """Return the output of a tool that must succeed."""
    done = tool(node, *words)
    assert done.returncode == 0, done
    return done.stdout


def _role_file(node: LocalDaemon) -> Path:
    return node.directory / "scratch/db.stateful"


def _install(node: LocalDaemon) -> None:
    """Install the agent with a separate state directory for this node.

    A promotion waits while the file `hold` exists, and writes to it.
    """
    scratch, hold = node.directory / "scratch", node.directory.parent / "hold"
    node.agent(
        "Stateful",
        f'[ "$1" = promote ] && [ -e {hold} ] && echo held >{hold} &&\n'
        f"    while [ -e {hold} ]; do sleep 0.1; done\n"
        f'HA_RSCTMP={scratch} exec {ROOT}/resource_agents/Stateful "$1"',
    )


@pytest.fixture(scope="module")
def nodes() -> Iterator[list[LocalDaemon]]:
    """Run three daemons with a promotable clone; every test leaves one promoted."""
    with machines("n1", "n2", "n3") as built:
        for each in built:
            _install(each)
        first, *others = built
        first.bootstrap()
        for each in others:
            assert each.join(first.token()).returncode == 0
        journal = first.directory.parent / "journal"
        text = CONFIGURATION.replace("JOURNAL", str(journal))
        # Promote only once all run: one that starts later is not notified.
        held = "notify: true, meta: {target-role: unpromoted}"
        applied = first.apply(text.replace("notify: true", held))
        assert applied.returncode == 0, applied.stderr
        first.must("wait")
        first.wait("three instances", lambda: len(roles(first)) == 3)
        applied = first.apply(text)
        assert applied.returncode == 0, applied.stderr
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


def test_one_instance_is_promoted_by_the_score_from_crm_attribute(
    nodes: list[LocalDaemon],
) -> None:
    (place,) = promoted(nodes[0])

    nodes[0].wait(
        "the score of a promoted instance",
        lambda: (
            tool_output(nodes[0], "crm_attribute", "-p", "db", "-N", place, "-G", "-q")
            == "10\n"
        ),
    )
    assert sorted(roles(nodes[0]).values()) == ["promoted", "unpromoted", "unpromoted"]


def test_status_shows_the_promoted_instance(nodes: list[LocalDaemon]) -> None:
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


def test_json_output_errors_and_events_match_the_published_schema(
    nodes: list[LocalDaemon], tmp_path: Path
) -> None:
    schema = json.loads((ROOT / "docs/reference/documents.schema.json").read_text())
    validator = Draft202012Validator(schema)
    lines = [each.strip() for each in READING.replace("\n", ";").split(";") if each]
    socket = str(nodes[0].directory / "run/api.sock")

    for line in lines:
        (result,) = console(socket, tmp_path, f"{line} -o json")
        many = result.stdout.splitlines() if line == "events" else [result.stdout]
        for text in many:
            wrong = [each.message for each in validator.iter_errors(json.loads(text))]
            assert not wrong, f"{line}: {wrong}"


def test_all_instances_get_promote_notifications(nodes: list[LocalDaemon]) -> None:
    journal = (nodes[0].directory.parent / "journal").read_text().splitlines()

    assert sum(line.startswith("pre-promote") for line in journal) >= 3
    assert sum(line.startswith("post-promote") for line in journal) >= 3


def test_crm_node_reports_membership(nodes: list[LocalDaemon]) -> None:
    first = nodes[0]

    assert tool_output(first, "crm_node", "-n") == "n1\n"
    assert (
        tool_output(first, "crm_node", "-l")
        == "1 n1 member\n2 n2 member\n3 n3 member\n"
    )
    assert tool_output(first, "crm_node", "-p") == "n1 n2 n3 \n"
    assert tool_output(first, "crm_node", "-q") == "1\n"
    assert tool_output(first, "crm_node", "-i") == "1\n"


def test_crm_mon_xml_matches_the_patterns_of_galera_redis_and_pgsql(
    nodes: list[LocalDaemon],
) -> None:
    seen = tool_output(nodes[0], "crm_mon", "-1", "--output-as=xml")
    pattern = (
        r'resource.*id="db".* role="(Promoted|Master)".* active="true"'
        r'.* orphaned="false".* failed="false"'
    )

    assert len(re.findall(pattern, seen)) == 1
    assert len(re.findall(r'<node name="n\d" .* online="true"', seen)) == 3


def test_crm_attribute_sets_replicates_and_deletes_a_node_attribute(
    nodes: list[LocalDaemon],
) -> None:
    first, second, _ = nodes
    words = ("crm_attribute", "-N", "n2", "-l", "reboot", "--name", "db-bootstrap")

    tool_output(first, *words, "-v", "true")
    second.wait("the value", lambda: tool(second, *words, "-q").stdout == "true\n")
    shown = tool_output(first, *words)
    tool_output(first, *words, "-D")

    assert shown == "scope=status  name=db-bootstrap value=true\n"
    gone = tool(first, *words, "--quiet")
    assert (gone.returncode, gone.stdout) == (105, "")
    assert len(gone.stderr.splitlines()) == 1


def test_crm_attribute_stores_a_cluster_attribute(nodes: list[LocalDaemon]) -> None:
    """The mysql and redis agents keep replication state this way."""
    place = ("--type", "crm_config", "-s", "mysql_replication")
    words = ("crm_attribute", *place, "--name", "db_REPL_INFO")

    tool_output(nodes[0], *words, "-v", "n1|bin.001|4")

    assert tool_output(nodes[0], *words, "--query", "-q") == "n1|bin.001|4\n"


def test_attrd_updater_distinguishes_unknown_from_deleted(
    nodes: list[LocalDaemon],
) -> None:
    first = nodes[0]
    never = tool(first, "attrd_updater", "-n", "db-never", "-Q")

    tool_output(first, "attrd_updater", "-p", "-n", "db-gtid", "-U", "0-1-5")
    shown = tool_output(first, "attrd_updater", "-p", "-n", "db-gtid", "-Q")
    tool_output(first, "attrd_updater", "-n", "db-gtid", "-D")
    deleted = tool_output(first, "attrd_updater", "-p", "-n", "db-gtid", "-Q")

    assert never.returncode == 78
    assert shown == 'name="db-gtid" host="n1" value="0-1-5"\n'
    assert deleted == 'name="db-gtid" host="n1" value=""\n'


def test_dampened_value_is_visible_locally_before_it_is_replicated(
    nodes: list[LocalDaemon],
) -> None:
    first, second, _ = nodes
    words = ("attrd_updater", "-n", "pingd", "-d", "2s", "-U", "100")

    tool_output(first, *words)
    here = tool_output(first, "attrd_updater", "-n", "pingd", "-Q")
    there = tool(second, "attrd_updater", "-n", "pingd", "-Q", "-N", "n1").returncode

    assert here == 'name="pingd" host="n1" value="100"\n'
    assert there == 78
    ask = ("attrd_updater", "-n", "pingd", "-Q", "-N", "n1")
    second.wait("the value", lambda: tool(second, *ask).stdout == here)


def test_cibadmin_supports_the_xpath_of_rabbitmq_cluster(
    nodes: list[LocalDaemon],
) -> None:
    words = ("crm_attribute", "-N", "n1", "-l", "reboot", "--name", "rmq")
    tool_output(nodes[0], *words, "-v", "rabbit@n1")

    path = "//node_state[@crmd='online']//nvpair[@name='rmq']"
    line = tool_output(nodes[0], "cibadmin", "-Q", "--xpath", path)

    assert line == '<nvpair id="status-1-rmq" name="rmq" value="rabbit@n1"/>\n'
    missing = tool(nodes[0], "cibadmin", "-Q", "--xpath", "//nvpair[@name='no']")
    assert missing.returncode == 105


def test_recovery_notifies_after_a_failed_demote_and_a_change_of_coordinator(
    nodes: list[LocalDaemon],
) -> None:
    first = nodes[0]
    journal, hold = (first.directory.parent / each for each in ("journal", "hold"))
    first.must("wait")
    journal.write_text("")
    hold.touch()
    (place,) = promoted(first)
    broken = _by_name(nodes, place)

    _role_file(broken).unlink()  # Its monitor fails, and then its demote.
    first.wait("the promotion", hold.read_text)
    first.must("cluster", "hand-over")
    hold.unlink()

    first.wait("post-promote", lambda: journal.read_text().count("post-promote") >= 3)
    first.must("wait")
    assert journal.read_text().count("post-demote") == 3
    assert journal.read_text().count("post-promote") == 3
    assert _role_file(broken).exists()
    assert sorted(roles(first).values()) == ["promoted", "unpromoted", "unpromoted"]


def test_another_instance_is_promoted_when_the_promoted_node_dies(
    nodes: list[LocalDaemon],
) -> None:
    (place,) = promoted(nodes[0])
    victim = _by_name(nodes, place)
    witness = next(each for each in nodes if each is not victim)

    for pid in victim.processes():
        with contextlib.suppress(ProcessLookupError):  # An agent may have exited.
            os.kill(pid, signal.SIGKILL)

    def is_elsewhere() -> bool:
        found = promoted(witness)
        return len(found) == 1 and found != [place]

    witness.wait("another promoted", is_elsewhere)
