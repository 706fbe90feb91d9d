"""A node counts and kills its own processes, in any PID namespace, and no others."""

import contextlib
import os
import signal
import subprocess
from secrets import token_hex

import pytest

from clusterd.host import procfs
from clusterd.host.process import file_name
from clusterd.host.resources.cgroups import FROZEN, cgroup_mount_point, is_populated
from clusterd.host.resources.freezing import ProcessFreezer
from clusterd.host.resources.killing import kill_pass
from clusterd.host.resources.owned_objects import OwnedObjects
from clusterd.host.resources.process_tracking import ProcessOwners
from clusterd.ocf.call import Call
from clusterd.ocf.process import identify, is_of_another_node
from clusterd.runner.evidence.processes import AdoptionError, ProcessFinder
from clusterd.runner.usage import measure
from scripts.lab.waiting import wait_until

pytestmark = [
    pytest.mark.process,
    pytest.mark.parallel,
    pytest.mark.skipif(os.getuid() != 0, reason="PID namespaces need root"),
]

WEB = f"web-{os.getpid()}"
CLONE = f"db-{os.getpid()}"
NAME = f"export CLUSTERD_RESOURCE={WEB};"
NODE = "export CLUSTERD_NODE_ID={node};"
OTHER_NODE = "export CLUSTERD_NODE_ID=1-00000000;"
SLACK = "echo {slack} >/proc/self/timerslack_ns;"
SERVE = "read pid rest </proc/self/stat; echo $pid; read end"
"""Prints its pid in the test's namespace, whose /proc it still has."""


def contained(init="", service=""):
    """Return a script that runs a service below PID 1 of a new namespace."""
    return (
        f"export INIT='{init} exec sh -c \"$CHILD\"' CHILD='sh -c \"$SERVICE\"; true'"
        f" SERVICE='{service} exec sh -c \"$SERVE\"';"
        ' exec unshare --pid --fork sh -c "$INIT";'
    )


@pytest.fixture
def node(tmp_path):
    owned = OwnedObjects(tmp_path / "notes")
    with owned.timer_slacks.inherited_by_children(WEB):
        return owned


@contextlib.contextmanager
def service(node, script):
    """Start a service after a shell script has set its markers; yield its pid."""
    slacks = node.timer_slacks
    text = script.format(node=slacks.node_id, slack=slacks.get(WEB))
    with subprocess.Popen(
        ["sh", "-c", f'{text} exec sh -c "$SERVE"'],
        env={"PATH": os.defpath, "SERVE": SERVE},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        start_new_session=True,
    ) as shell:
        try:
            yield int(shell.stdout.readline())
        finally:
            os.killpg(shell.pid, signal.SIGKILL)


@pytest.fixture
def cgroups():
    """Yield a cgroup tree in which `WEB` and `CLONE:1` each have a process."""
    root = cgroup_mount_point() / f"clusterd-test-{token_hex(4)}"
    with contextlib.ExitStack() as stack:
        root.mkdir()
        stack.callback(root.rmdir)
        for instance in (WEB, f"{CLONE}:1"):
            group = root / file_name(instance)
            group.mkdir()
            stack.callback(group.rmdir)
            process = stack.enter_context(subprocess.Popen(["sleep", "600"]))
            stack.callback(process.kill)
            (group / "cgroup.procs").write_text(str(process.pid))
        yield root


def frozen_groups(cgroups, node, instances):
    """Freeze and thaw these instances, and return the cgroups that were frozen."""
    freezer = ProcessFreezer(cgroups, node)
    try:
        freezer.freeze(instances, lambda: True)
        return [e.parent.name for e in cgroups.glob(f"*/{FROZEN}") if is_populated(e)]
    finally:
        freezer.thaw()
        freezer.tidy()


def await_end(pid):
    wait_until("the end of the process", lambda: identify(pid) is None)


OURS = {
    "both markers": NAME + NODE,
    "started by an older runner": NAME,
    "own namespace, cleared environment": SLACK + contained(),
    "container of an older runner": contained(init=NAME),
    "container with an adopted PID 1": contained(init=SLACK),
    "started in an existing container": contained(service=NAME + NODE),
}
FOREIGN = {
    "another node, same name": NAME + OTHER_NODE,
    "another node, same slack": SLACK + OTHER_NODE,
    "node in a container": contained(service=SLACK + NAME + OTHER_NODE),
    "older node in a container": contained(service=SLACK + NAME),
    "only the slack, in a container": contained(service=SLACK),
}


@pytest.mark.parametrize("case", OURS)
def test_own_process_is_counted_and_killed(node, case):
    with service(node, OURS[case]) as pid:
        assert pid in ProcessFinder(None, node.timer_slacks).all_of(WEB)
        assert kill_pass([WEB], None, node) == (WEB,)
        await_end(pid)


@pytest.mark.parametrize("case", FOREIGN)
def test_foreign_process_is_not_counted_or_killed_and_allows_a_freeze(
    node, cgroups, case
):
    with service(node, FOREIGN[case]) as pid:
        used = measure({}, (), None, ProcessOwners(None, node.timer_slacks))

        assert not any(pid in each.pids for each in used)
        assert not ProcessFinder(None, node.timer_slacks).all_of(WEB)
        assert frozen_groups(cgroups, node, [WEB]) == [WEB]
        assert kill_pass([WEB], None, node) == ()
        assert identify(pid) is not None


def test_clone_is_frozen_if_one_of_its_instances_has_a_process(node, cgroups):
    instances = [f"{CLONE}:{number}" for number in range(3)]

    assert frozen_groups(cgroups, node, instances) == [file_name(instances[1])]


@pytest.mark.parametrize("earlier", ["", SLACK], ids=["new", "by an older runner"])
def test_adopted_process_in_a_container_is_killed(node, tmp_path, earlier):
    with service(node, contained(service=earlier)) as pid:
        assert procfs.is_in_child_namespace(pid)
        ProcessFinder(None, node.timer_slacks).adopt(WEB, pid)

        assert kill_pass([WEB], None, OwnedObjects(tmp_path / "notes")) == (WEB,)
        await_end(pid)
    node.forget(WEB)
    assert not list(tmp_path.glob("slacks*/*"))


def test_process_of_another_node_is_not_adopted(node):
    with (
        service(node, NAME + OTHER_NODE) as pid,
        pytest.raises(AdoptionError, match="started by another node"),
    ):
        ProcessFinder(None, node.timer_slacks).adopt(WEB, pid)


@pytest.mark.parametrize("marker", ["", NODE, OTHER_NODE])
def test_agent_recognizes_only_the_marker_of_another_node(node, marker):
    call = Call("stop", {"CLUSTERD_NODE_ID": node.timer_slacks.node_id})
    with service(node, NAME + marker) as pid:
        assert is_of_another_node(call, identify(pid)) == (marker == OTHER_NODE)
