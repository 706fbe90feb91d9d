"""Commands that describe a cluster with lost nodes, witnesses or non-voters."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.api.errors import RequestRefusedError
from clusterd.api.preconditions import require_quorum_without
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import Hold, HoldKind
from clusterd.policy.plan import plan
from clusterd.state.command import Intend, SetHold
from clusterd.views.status import status_document
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.console import console


def _add(backend: FakeBackend, name: str, **kind: bool) -> None:
    member = Member(name=NodeName(name), raft_id=9, address="a:1")
    member = replace(member, state=MemberState.ONLINE, **kind)  # type: ignore[arg-type]
    state = backend.replicated
    backend.replicated = replace(state, members=(*state.members, member))


def test_filter_and_check_report_the_lost_quorum(
    server: ApiServerThread, tmp_path: Path
) -> None:
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    one, check, nodes = console(
        server.path, tmp_path, "status vip", "status --check", "node list"
    )

    assert "no quorum" in one.stdout.partition("PROBLEMS\n")[2].splitlines()[0]
    assert check.stdout.startswith("CLUSTER CRITICAL: no quorum")
    assert "nodes_online=1;" in check.stdout
    assert nodes.stdout.count("unreachable") == 2


def test_explain_names_the_same_way_out_as_status(
    server: ApiServerThread, tmp_path: Path
) -> None:
    text = CONFIGURATION.replace("release: kernel", "release: fence")
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text)
    backend.lose("n1")
    server.on_loop(lambda: setattr(server.backend, "replicated", backend.replicated))

    for each in console(server.path, tmp_path, "status", "explain vip"):
        assert (
            "lost node n1; if you are certain that n1 is off:"
            " clusterctl node confirm-off n1"
        ) in " ".join(each.stdout.split())


def test_explain_summarizes_instances_that_can_never_have_a_node(
    server: ApiServerThread, tmp_path: Path
) -> None:
    _, explained = console(
        server.path,
        tmp_path,
        "resource ban haproxy-clone n3 --wait",
        "explain haproxy-clone",
    )

    assert "Not needed: haproxy:2" in explained.stdout
    assert "will not run anywhere" not in explained.stdout


def test_explain_gives_the_reason_once_for_a_clone_without_any_node(
    server: ApiServerThread, tmp_path: Path
) -> None:
    bans = [f"resource ban haproxy-clone n{each} --yes --wait" for each in (1, 2, 3)]

    *_, explained = console(server.path, tmp_path, *bans, "explain haproxy-clone")

    assert explained.stdout.count("will not run anywhere") == 1
    assert "The same applies to haproxy:1, haproxy:2." in explained.stdout


def test_explain_does_not_make_an_operation_wait_for_itself(
    server: ApiServerThread, tmp_path: Path
) -> None:
    backend = server.backend
    history = backend.state().status.of(NodeName("n1"), ResourceName("vip"))
    assert history is not None
    assert history.started is not None
    stop = replace(history.started, operation="stop", operation_id="stop-1")
    standby = SetHold(hold=Hold(kind=HoldKind.STANDBY, node=NodeName("n1")))
    server.on_loop(lambda: backend.commit(standby))
    server.on_loop(lambda: backend.commit(Intend(operations=(stop,))))

    (explained,) = console(server.path, tmp_path, "explain vip")

    assert "stop vip on n1: already in progress" in explained.stdout


def test_simulated_witness_failure_costs_a_vote(
    server: ApiServerThread, tmp_path: Path
) -> None:
    server.on_loop(lambda: _add(server.backend, "w", is_witness=True))

    alone, both = console(
        server.path,
        tmp_path,
        "simulate --node-fail w -o json",
        "simulate --node-fail w --node-fail n3 -o json",
    )

    found = [json.loads(each.stdout)["items"][0] for each in (alone, both)]
    assert [(e["votes"]["present"], e["quorate"]) for e in found] == [
        (3, True),
        (2, False),
    ]


def test_last_voter_refusal_counts_voters() -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    backend.lose("n3")
    _add(backend, "n4", has_vote=False)

    require_quorum_without(NodeName("n4"), backend.state())
    with pytest.raises(RequestRefusedError, match="only 1 of 3 voters"):
        require_quorum_without(NodeName("n2"), backend.state())


def test_node_drained_for_a_reboot_is_no_error() -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    drain = Hold(kind=HoldKind.STANDBY, node=NodeName("n1"), until_reboot=True)
    backend.commit(SetHold(hold=drain))
    backend.settle()

    backend.lose("n1")
    view = backend.state().view(has_quorum=True, now_wall=backend.wall)
    backend.settle()

    assert plan(view).summary == ()
    status = status_document(backend.state(), backend.live(), backend.wall)
    assert [(each["severity"], each["cause"]) for each in status["problems"]] == [
        ("warning", "it was put in standby for a reboot")
    ]


def test_rolling_dry_run_previews_one_node_at_a_time(
    server: ApiServerThread, tmp_path: Path
) -> None:
    before = server.backend.replicated.index
    command = "resource restart haproxy-clone --rolling --dry-run"

    text, data = console(server.path, tmp_path, command, f"{command} -o json")

    assert "haproxy-clone on n3 (3 of 3)" in text.stdout
    assert "0 of 3" not in text.stdout
    assert len(json.loads(data.stdout)["summary"]) == 3
    assert server.backend.replicated.index == before


@pytest.mark.parametrize(
    "command", ["explain vip", "explain vip --why-not n2", "simulate"]
)
def test_explain_and_simulate_warn_of_stale_state_without_quorum(
    server: ApiServerThread, tmp_path: Path, command: str
) -> None:
    (current,) = console(server.path, tmp_path, command)
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))
    (stale,) = console(server.path, tmp_path, command)

    assert "last known state" not in current.stderr
    assert "no quorum: this uses the last known state on n1" in stale.stderr
    assert "goes down" not in stale.stdout


def test_all_commands_agree_that_the_address_ended_with_the_lease(
    server: ApiServerThread, tmp_path: Path
) -> None:
    text = "load-balancers: {web: {address: 192.0.2.10, listeners:"
    text += " {http: {port: 80, members: [192.0.2.21]}}}}"
    backend = server.backend
    backend.replicated = FakeBackend.with_nodes("n1", "n2", "n3", text=text).state()
    commands = ("lb show web -o json", "lb list", "explain web")
    before = console(server.path, tmp_path, *commands)
    backend.has_quorum = False

    shown, listed, explained = console(server.path, tmp_path, *commands)

    assert json.loads(before[0].stdout)["holder"] == "n1"
    document = json.loads(shown.stdout)
    assert (document["state"], document["holder"]) == ("down", None)
    assert document["addresses"][0]["node"] is None
    assert listed.stdout.splitlines()[1].split()[:2] == ["web", "down"]
    assert "is started on n1" in before[2].stdout
    assert "is stopped, and cannot be placed now" in explained.stdout
