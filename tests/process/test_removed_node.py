"""Real daemons: a removed node cannot change the cluster, but a member can."""

import json
import os
import signal
from pathlib import Path

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import Exit
from clusterd.daemon.engine.codec import WireCodec
from clusterd.daemon.engine.raft_storage import create_log
from clusterd.state.apply import apply
from clusterd.state.command import Found, Proposal
from clusterd.state.formats import FORMAT_1
from clusterd.state.replicated import Replicated
from tests.process.local_daemon import machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

REMOVED = "this node (n3) was removed from the cluster"


def _ask(machine, verb, **args):
    return LocalClient(str(machine.directory / "run/api.sock"), "alice").request(
        verb, args, 20.0
    )


def _wait_online(machine, count):
    def is_so():
        try:
            status = _ask(machine, "status")
        except ApiError:  # It has joined, and has not received the log yet.
            return False
        states = [each["state"] for each in status["nodes"]]
        return states == ["online"] * count and status["quorum"]["votes"] == count

    machine.wait(f"{count} nodes online", is_so)


def _files(machine):
    """Return the files that hold data of the cluster."""
    found = [  # Unlike `rglob`, `os.walk` skips a directory that is deleted meanwhile.
        Path(directory, name)
        for root in (machine.data, machine.directory / "secrets")
        for directory, _, names in os.walk(root)
        for name in names
    ]
    return [e for e in found if e.is_file() and "tools" not in e.parts]


def _assert_destroyed(*members):
    for each in members:
        each.wait("its data is deleted", lambda each=each: not _files(each))
        assert "audit: cluster demo destroyed by alice on " in each.log
        assert "hunter2" not in each.log


def test_removed_node_is_harmless_and_a_member_destroys_the_cluster():
    """n3 is removed while it is off, and another machine takes its name."""
    with machines("n1", "n2", "n3", "spare") as (first, second, removed, spare):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        token = first.token()
        assert removed.join(token).returncode == 0
        _wait_online(first, 3)
        _wait_online(removed, 3)
        removed.stop(signal.SIGKILL)
        first.wait(
            "removal", lambda: not first.ctl("node", "remove", "n3", "--yes").returncode
        )
        assert "this join token was used by n3" in spare.join(token, name="n3").stderr
        assert spare.join(first.token(), name="n3").returncode == 0
        _wait_online(first, 3)

        removed.start()
        removed.wait("the journal says so", lambda: REMOVED in removed.log)
        for words in (["status"], ["cluster", "health"]):
            output = " ".join(removed.ctl(*words).stdout.split())
            assert REMOVED in output
            assert "clusterctl cluster leave" in output
        for words in (
            ["cluster", "destroy", "--yes"],
            ["cluster", "recover", "--yes"],
            ["cluster", "key", "rotate", "--yes"],
            ["secret", "delete", "db"],
        ):
            done = removed.ctl(*words)
            assert (done.returncode, REMOVED in done.stderr) == (Exit.NOT_SAFE, True)

        left = removed.must("cluster", "leave", "--yes")
        assert "node remove" not in left.stderr  # That would hit the new n3.
        assert _files(removed) == []
        _wait_online(first, 3)

        assert _ask(second, "secret-set", name="db", value="hunter2")["missed"] == []
        assert "secret set db requested by alice on n2" in first.must("history").stdout
        assert first.apply("resources: {}\n").returncode == 0
        transitions = first.data / "transitions"
        transitions.mkdir(exist_ok=True)
        (transitions / "saved").write_text("parameters")

        assert removed.join(first.token(), name="n4").returncode == 0
        _wait_online(first, 4)
        removed.stop(signal.SIGKILL)

        assert _ask(second, "cluster-destroy") == {"cluster": "demo", "missed": ["n4"]}
        _assert_destroyed(first, second, spare)

        first.bootstrap()  # Nothing of the old log comes back after a restart.
        first.stop()
        first.start()
        removed.start()
        _wait_online(first, 1)
        removed.must("cluster", "leave", "--yes", "--override", "quorum")
        _wait_online(first, 1)


def test_node_removed_from_a_pair_remembers_it_without_its_partner():
    def is_removed():
        return "was removed from the cluster" in first.ctl("status").stdout

    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        _wait_online(second, 2)
        first.stop(signal.SIGKILL)
        second.wait(
            "the recovery",
            lambda: not second.ctl("cluster", "recover", "--yes").returncode,
        )
        first.start()
        first.wait("the report", is_removed)
        second.stop()
        first.stop()

        first.start()

        assert is_removed()
        first.stop()
        (first.data / "removed-by").unlink()
        first.start()
        assert not is_removed()


@pytest.mark.long
def test_secrets_and_destroy_work_before_format_2():
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        first.stop()
        found = Found(
            cluster="demo",
            node=first.name,
            address=first.address,
            raft_id=1,
            wall=0.0,
            format=FORMAT_1,
        )
        state, _ = apply(Replicated(), 1, Proposal(request="", command=found))
        create_log(first.data / "log.db", WireCodec().state_to_bytes(state))
        first.start()
        _wait_online(first, 1)
        assert second.join(first.token()).returncode == 0
        _wait_online(second, 2)

        assert _ask(first, "secret-set", name="db", value="hunter2")["missed"] == []
        assert "audit: secret db set at the request of n1" in second.log
        assert "requested by" not in json.dumps(_ask(first, "history"))

        assert _ask(second, "cluster-destroy")["missed"] == []
        _assert_destroyed(first, second)
