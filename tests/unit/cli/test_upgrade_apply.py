"""`cluster upgrade apply` and `node reload`: order, health gate, halting."""

import json
from dataclasses import replace

import pytest

from clusterd.api.errors import request_error
from clusterd.cli.rolling_upgrade import plan_steps
from clusterd.model.membership import MemberState
from clusterd.state.local.builds import unavailable_builds
from tests.fakes.console import console
from tests.fakes.installations import NEW, FakeInstallations

APPLY = "cluster upgrade apply --pause=0s"


@pytest.fixture
def fleet(server):
    """Install a new build on all nodes; n1 is the coordinator."""
    installations = server.backend.installations
    for name in ("n1", "n2", "n3"):
        installations.report(name)["installed"] = NEW
    return installations


@pytest.fixture
def run(server, tmp_path):
    return lambda command: console(server.path, tmp_path, command)[0]


def test_coordinator_goes_last_and_a_second_run_does_nothing(fleet, run):
    health = " ".join(run("cluster health").stdout.split())
    assert "on n1, n2, n3: daemon, guard, runner" in health
    assert (run("cluster upgrade").code, run(f"{APPLY} --dry-run").code) == (10, 10)
    assert fleet.reloads == []

    assert (run(APPLY).code, run(APPLY).code, run("cluster upgrade").code) == (0, 0, 0)

    assert fleet.reloads == [
        f"{node} {step}"
        for node in ("n2", "n3", "n1")
        for step in ("daemon", "guard runner")
    ]


def test_daemon_whose_code_has_moved_is_not_taken_for_current(server, run):
    server.backend.installations.report("n2")["installed"] = ""

    planned = run(f"{APPLY} --dry-run")

    assert (run("cluster upgrade").code, planned.code) == (10, 10)
    assert "n2: daemon, guard, runner" in planned.stdout + planned.stderr


@pytest.mark.usefixtures("fleet")
@pytest.mark.parametrize("timing", ["fastest", "ultrafast", "ultrafast,drift=0.05"])
def test_lease_that_a_reload_can_outlast_gets_a_warning(server, run, timing):
    view = replace(server.backend.live(), timing=timing)
    server.backend.live = lambda: view

    for command in (f"{APPLY} --dry-run", APPLY):
        assert ("timing default" in run(command).stderr) == (timing != "fastest")
    assert "timing default" not in run(APPLY).stderr


def test_next_steps_are_named_only_after_a_complete_upgrade(fleet, run):
    first, rest = run(f"{APPLY} n2"), run(APPLY)

    assert "upgrade finalize" not in first.stderr
    assert "systemctl try-restart clusterd-web" in rest.stderr
    assert "clusterctl cluster upgrade finalize" in rest.stderr


def test_failure_halts_reports_the_state_and_can_be_resumed(fleet, run):
    fleet.broken = {("n3", "guard")}

    halted = run(f"{APPLY} -o json")

    result = json.loads(halted.stdout)
    assert (result["upgraded"], result["pending"]) == (["n2"], ["n3", "n1"])
    assert (halted.code, result["halted"]) == (1, "n3: reload failed: ImportError: no")
    fleet.broken, fleet.reloads = set(), []
    assert run(APPLY).code == 0
    assert fleet.reloads == ["n3 guard runner", "n1 daemon", "n1 guard runner"]


def test_new_daemon_that_knows_no_leader_yet_is_asked_again(fleet, run):
    fleet.refusals = {"n2": ["", "it has no quorum", "it has no quorum"]}

    assert run(f"{APPLY} n2").code == 0

    assert fleet.reloads == ["n2 daemon", "n2 guard runner"]


def test_node_lost_after_a_reload_halts_this_run_and_the_next(server, fleet, run):
    def lose(node):
        state = server.backend.replicated
        members = tuple(
            replace(each, state=MemberState.LOST) if each.name == node else each
            for each in state.members
        )
        server.backend.replicated = replace(state, members=members)

    def report_then_lose(node, report=fleet.builds):
        if node == "n2" and len(fleet.reloads) == 2:
            lose(node)
        return report(node)

    fleet.builds = report_then_lose

    halted, again = run(f"{APPLY} --wait=1s"), run(APPLY)

    assert halted.code != 0
    assert "not upgraded: n3, n1" in halted.stdout
    assert (again.code, "n2 is lost; nothing was changed" in again.stderr) == (7, True)
    assert fleet.reloads == ["n2 daemon", "n2 guard runner"]


@pytest.mark.parametrize("is_cured", [True, False])
def test_missing_workers_halt_only_after_the_reload(server, fleet, run, is_cured):
    async def plan_in_worker(state, plan=server.backend.plan):
        if not (is_cured and "n1 daemon" in fleet.reloads):
            raise request_error("E-WORKER", "cannot start a worker process")
        return await plan(state)

    server.backend.plan = plan_in_worker

    done = run(f"{APPLY} --wait=1s")

    assert fleet.reloads[::2] == ["n2 daemon", "n3 daemon", "n1 daemon"]
    assert done.code == (0 if is_cured else 124)


@pytest.mark.parametrize("process", ["daemon", "guard", "runner", "unreported"])
def test_version_before_0_6_0_is_refused_with_the_alternatives(fleet, run, process):
    if process == "unreported":
        fleet.nodes["n3"] = unavailable_builds("n3", "too old", old="0.1.0")
    else:
        fleet.report("n3")["running"][process] = "0.5.0.post9+gaaaa"

    for words in ("", "n2", "--override health", "--dry-run"):
        refused = run(f"{APPLY} {words}")

        assert (refused.code, fleet.reloads) == (7, [])
        assert "clusterd on n3 is too old for a rolling upgrade" in refused.stderr
        assert "upgrade-from-old-versions.md" in refused.stderr
    advice = " ".join(run("cluster upgrade").stdout.split())
    assert "install 0.6.0 on every node" in advice
    assert "upgrade apply" not in advice


@pytest.mark.parametrize("build", ["0.6.0", "0.6.0.post1+gaaaa", "0.10.0"])
def test_version_from_0_6_0_on_is_upgraded(fleet, run, build):
    fleet.report("n3")["running"]["daemon"] = build

    assert run(APPLY).code == 0


def test_node_without_the_new_build_is_reported(server, run):
    server.backend.installations.report("n2")["installed"] = NEW

    done = run(APPLY)

    assert done.code == 10
    assert f"build {NEW} is not installed on n1, n3" in done.stdout


@pytest.mark.parametrize(
    ("words", "code"), [("n9", 5), ("--no-wait", 64), ("--batch=0", 64)]
)
def test_bad_arguments_change_nothing(fleet, run, words, code):
    assert (run(f"{APPLY} {words}").code, fleet.reloads) == (code, [])


def test_node_reload_replaces_only_the_named_process(fleet, run):
    assert run("node reload n2 --process runner").code == 0
    assert run("node reload --process daemon").code == 0
    assert fleet.reloads == ["n2 runner", "n1 daemon"]


@pytest.mark.parametrize(
    ("full", "expected"),
    [
        (["a", "z"], ["z", "r1 r2", "r3 r4", "r5", "a"]),
        (["a"], ["r1", "r2 r3", "r4 r5", "a"]),
    ],
)
def test_remote_members_go_in_batches_after_one_node_has_tried(full, expected):
    names, fake = [*full, "r1", "r2", "r3", "r4", "r5"], FakeInstallations()
    builds = [{**fake.report(each), "installed": NEW} for each in names]
    nodes = [{"name": each, "remote": each not in full} for each in names]

    steps = plan_steps(builds, {"coordinator": "a", "nodes": nodes}, 2)

    assert [" ".join(each.nodes) for each in steps] == expected
