"""Commands that act on the cluster, run against a fake cluster behind a socket."""

from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.model.result import ExitCode
from clusterd.state.command import Record
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console


def test_rolling_restart_stops_at_first_failed_node(
    server: ApiServerThread, tmp_path: Path
) -> None:
    (whole,) = console(
        server.path, tmp_path, "resource restart haproxy-clone --rolling"
    )
    server.on_loop(lambda: server.backend.failing.add(("n2", "haproxy", "start")))
    before = server.backend.replicated.index
    (half,) = console(server.path, tmp_path, "resource restart haproxy-clone --rolling")

    assert (whole.code, half.code) == (0, 1), whole.stderr
    assert "was restarted on n1, n2, n3" in whole.stdout
    assert "Not restarted: n3" in half.stderr
    later = [e for e in server.backend.replicated.history if e.index > before]
    assert not [each for each in later if each.node == "n3"]


def test_rolling_restart_stops_at_an_instance_that_cannot_fail_over(
    server: ApiServerThread, tmp_path: Path
) -> None:
    backend, run = server.backend, server.backend._result

    def result(operation):
        found = run(operation)
        if not (operation.interval and operation.instance.startswith("haproxy")):
            return found
        return replace(found, code=ExitCode.DEGRADED, reason="cannot fail over: denied")

    backend._result = result

    restart = "resource restart haproxy-clone --rolling"
    done, last = console(server.path, tmp_path, restart, f"{restart} --node n3")

    assert (done.code, last.code) == (1, 0)
    assert "cannot fail over after its restart on n1: n1: denied" in done.stderr
    assert "Not restarted: n2, n3" in done.stderr


def test_rolling_restart_stops_while_one_of_several_primaries_is_missing(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("clusterd.cli.commands.restart.WATCH_SECONDS", 1.0)
    text = (
        "resources:\n"
        "  sql: {agent: clusterd:Dummy, operations: {monitor: {interval: 9s}}}\n"
        "clones: {db: {resource: sql, promotable: true, promoted-max: 3}}"
    )
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text)
    run = backend._result

    def result(operation):
        if operation.interval and operation.node == "n3":
            return replace(run(operation), code=ExitCode.DEGRADED, reason="no route")
        return run(operation)

    backend._result = result
    backend.rate("sql", n1=1, n2=1)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        (done,) = console(server.path, tmp_path, "resource restart db --rolling")

    assert "db was not promoted after its restart on n3: no route" in done.stderr
    assert "Not restarted: n1, n2" in done.stderr


def test_rolling_restart_stops_for_an_instance_that_reports_late(
    server: ApiServerThread, tmp_path: Path
) -> None:
    backend, run = server.backend, server.backend._result
    monitors = {}

    def result(operation):
        found = run(operation)
        if operation.interval and operation.instance.startswith("haproxy"):
            monitors[operation.node] = found
            if operation.node == "n2":
                why = "cannot fail over: denied"
                late = replace(monitors["n1"], code=ExitCode.DEGRADED, reason=why)
                backend.commit(Record(results=(late,)))
        return found

    backend._result = result

    restart = "resource restart haproxy-clone --rolling"
    (done,) = console(server.path, tmp_path, restart)

    assert "cannot fail over after its restart on n1" in done.stderr
    assert "Not restarted: n3" in done.stderr


@pytest.mark.variation
def test_resource_debug_needs_maintenance_and_rejects_second_instance(
    server: ApiServerThread, tmp_path: Path
) -> None:
    home = next(node for node, name in server.backend.running if name == "vip")
    server.on_loop(
        lambda: setattr(server.backend, "node", "n2" if home != "n2" else "n1")
    )

    refused, _, second, _, inner, clone = console(
        server.path,
        tmp_path,
        "resource debug vip start",
        "maintenance on --resource vip",
        "resource debug vip start",
        "maintenance on --resource haproxy-clone",
        "resource debug haproxy nonsense",
        "resource debug haproxy-clone nonsense",
    )

    assert (refused.code, second.code) == (7, 7)
    assert inner.code != 7, "maintenance of a clone covers its instances"
    assert (clone.code, clone.stderr) == (inner.code, inner.stderr)
    assert "vip is managed by the cluster" in refused.stderr
    assert f"vip is running on {home}" in second.stderr


def test_retry_with_same_request_id_is_applied_once(
    server: ApiServerThread, tmp_path: Path
) -> None:
    restart = "resource restart vip --request-id CHG1"
    first, again = console(server.path, tmp_path, restart, restart)
    two, rest = console(
        server.path,
        tmp_path,
        "standby n1 n2 --request-id CHG2",
        "standby n1 n2 n3 --request-id CHG2",
    )

    assert (first.code, again.code, two.code, rest.code) == (0, 0, 0, 0)
    assert "already applied as Raft log entry" in again.stdout
    kinds = [each.kind for each in server.backend.replicated.history]
    assert kinds.count("restart") == 1
    assert kinds.count("standby") == 2


def test_move_and_standby_previews_list_interruptions(
    server: ApiServerThread, tmp_path: Path
) -> None:
    home = next(node for node, name in server.backend.running if name == "vip")
    moved, emptied, done = console(
        server.path,
        tmp_path,
        "move vip --dry-run",
        f"standby {home} --dry-run",
        f"standby {home} --wait",
    )

    assert "vip is interrupted (at least 0.2 s)" in moved.stdout
    assert "haproxy-clone: 2 of 3 instances keep running" in emptied.stdout
    assert f"{home} is drained and ready for maintenance work" in done.stderr


def test_move_exits_1_when_start_fails_on_target(
    server: ApiServerThread, tmp_path: Path
) -> None:
    server.on_loop(lambda: server.backend.failing.add(("n3", "vip", "start")))

    (moved,) = console(server.path, tmp_path, "move vip n3 --wait")

    assert moved.code == 1
    assert "1 operation(s) failed; see: clusterctl explain vip" in moved.stdout
    assert "vip is started on n1" in moved.stderr


def test_configuration_change_reports_a_failed_start_in_its_result(
    server: ApiServerThread, tmp_path: Path
) -> None:
    failing = {(node, "app", "start") for node in ("n1", "n2", "n3")}
    server.on_loop(lambda: server.backend.failing.update(failing))

    (created,) = console(
        server.path, tmp_path, "resource create app clusterd:Dummy --wait"
    )

    assert created.code == 1
    assert "operation(s) failed; see: clusterctl explain app" in created.stdout
    assert "settled" not in created.stdout


def test_leave_without_quorum_requires_override(
    server: ApiServerThread, tmp_path: Path
) -> None:
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    refused, left = console(
        server.path,
        tmp_path,
        "cluster leave --yes",
        "cluster leave --yes --override quorum",
    )

    assert (refused.code, left.code) == (7, 0)
    assert "run on one of them: clusterctl node remove n1" in left.stderr


def test_quorum_status_does_not_call_an_unheard_node_online(
    server: ApiServerThread, tmp_path: Path
) -> None:
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    (shown,) = console(server.path, tmp_path, "quorum status")

    rows = [each.split() for each in shown.stdout.splitlines()]
    assert ["n1", "counts", "online"] in rows
    assert ["n2", "missing", "unreachable"] in rows


def test_cluster_stop_start_and_rename(server: ApiServerThread, tmp_path: Path) -> None:
    stopped, status, started = console(
        server.path,
        tmp_path,
        'cluster stop --wait -m "power cut"',
        "status",
        "cluster start --wait",
    )
    (renamed,) = console(server.path, tmp_path, "cluster rename spare")

    assert (stopped.code, started.code) == (0, 0), stopped.stderr + started.stderr
    assert "power cut" in server.backend.replicated.versions[1].message
    assert (renamed.code, server.backend.replicated.cluster) == (0, "spare")
    assert "clusterctl cluster start" in " ".join(status.stdout.split())
    assert server.backend.running


def test_cluster_recover_requires_confirmation(
    server: ApiServerThread, tmp_path: Path
) -> None:
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    asked, done = console(
        server.path, tmp_path, "cluster recover", "cluster recover --yes"
    )

    assert (asked.code, done.code) == (64, 0)
    assert (
        "pass --yes to confirm that the other nodes (n2, n3) are permanently off"
        in asked.stderr
    )
    assert "n1 continues alone; removed: n2, n3" in done.stdout


def test_lb_drain_applies_to_all_instances(
    server: ApiServerThread, tmp_path: Path
) -> None:
    listed, drained, shown, wrong = console(
        server.path,
        tmp_path,
        "lb list",
        "lb drain haproxy-clone api/n2",
        "lb show haproxy-clone",
        "lb drain haproxy-clone api/n9",
    )

    assert "haproxy   n1    3 of 3 up  6" in listed.stdout
    assert drained.stdout.startswith(
        "api/n2 receives no new connections from haproxy-clone"
    )
    (rested,) = [line for line in shown.stdout.splitlines() if "DRAIN" in line]
    assert rested.split()[:6] == ["api", "n2", "DRAIN", "n1", "n2", "n3"]
    assert (wrong.code, "n1: No such server." in wrong.stderr) == (1, True)


def test_ticket_constrained_resource_runs_only_while_granted(
    server: ApiServerThread, tmp_path: Path
) -> None:
    needed, gone, granted, back, rested, listed = console(
        server.path,
        tmp_path,
        "constraint set ticket ticket=payroll vip --wait",
        "status vip",
        "ticket grant payroll --wait",
        "status vip",
        "ticket standby payroll --dry-run",
        "ticket list",
    )

    assert (needed.code, granted.code) == (0, 0), needed.stderr + granted.stderr
    assert "OK" in gone.stdout.splitlines()[0], "another site may have it"
    assert "stopped  ticket payroll is not granted" in gone.stdout
    assert "started" in back.stdout
    assert "stop vip" in rested.stdout
    assert listed.stdout.split()[4:6] == ["payroll", "granted"]


def test_secret_delete_reports_unreachable_nodes(
    server: ApiServerThread, tmp_path: Path
) -> None:
    server.on_loop(lambda: server.backend.lose("n3"))

    (forgotten,) = console(server.path, tmp_path, "secret delete ipmi")

    assert (forgotten.code, server.backend.secrets) == (1, {"ipmi": None})
    assert forgotten.stdout == "ipmi deleted on all nodes except n3\n"


def test_new_pin_replaces_old_and_safe_stop_is_idempotent(
    server: ApiServerThread, tmp_path: Path
) -> None:
    first, second, stop, again = console(
        server.path,
        tmp_path,
        "resource pin vip n3 --wait",
        "resource pin vip n2 --wait",
        "resource stop vip --safe",
        "resource stop vip --safe",
    )

    assert (first.code, stop.code, again.code) == (0, 0, 0)
    assert "vip is pinned to n2, and no longer pinned to n3" in second.stdout
    assert "vip started on n2" in second.stderr
    assert "is unchanged" in again.stdout


def test_shutdown_lock_holds_resource_until_reboot_or_unpin(
    server: ApiServerThread, tmp_path: Path
) -> None:
    backend = server.backend
    home = next(node for node, name in backend.running if name == "vip")

    _, down = console(
        server.path,
        tmp_path,
        "property set shutdown-lock=true shutdown-lock-limit=2h",
        f"standby {home} --until-reboot --override last-home --wait",
    )
    server.on_loop(lambda: backend.lose(home))
    (waiting,) = console(server.path, tmp_path, "status")
    server.on_loop(lambda: backend.come_back(home))
    (back,) = console(server.path, tmp_path, "status")

    assert down.code == 0, down.stderr
    assert f"vip waits for {home}" in waiting.stdout
    assert f"clusterctl resource unpin vip {home}" in waiting.stdout
    assert ("vip", "stopped") in _states(waiting.stdout)
    assert "HOLDS     none" in back.stdout
    assert f"started  {home} " in back.stdout

    released = console(
        server.path,
        tmp_path,
        f"standby {home} --until-reboot --override last-home --wait",
        f"resource unpin vip {home} --wait",
    )[1]
    assert f"no longer waits for node {home} to return" in released.stdout
    assert "vip started on" in released.stderr


def _states(text: str) -> set[tuple[str, ...]]:
    return {tuple(each.split()[:3:2]) for each in text.splitlines() if each[:1] != " "}


def test_quorum_shows_node_without_vote(
    server: ApiServerThread, tmp_path: Path
) -> None:
    taken, again, shown = console(
        server.path,
        tmp_path,
        "quorum vote n3 off",
        "quorum vote n3 off",
        "quorum",
    )

    assert (taken.code, again.code, shown.code) == (0, 0, 0), taken.stderr
    assert "n3 already has no vote" in again.stdout
    assert "quorum 2/2, 2 needed; with a tie-breaker" in shown.stdout
    assert "none" in shown.stdout


def test_join_names_an_empty_token_file(server, tmp_path):
    (tmp_path / "token").write_text("\n")

    (joined,) = console(server.path, tmp_path, f"cluster join @{tmp_path}/token")

    assert joined.code == 64
    assert "/token is empty" in joined.stderr


def test_quorum_shows_no_negative_margin_while_a_voter_returns(server, tmp_path):
    view = replace(server.backend.live(), heartbeat_ages={})
    server.on_loop(lambda: setattr(server.backend, "live", lambda: view))

    (shown,) = console(server.path, tmp_path, "quorum")

    assert "quorum 1/3, 2 needed: 0 more may fail" in shown.stdout


def test_rolling_restart_with_a_node_restarts_only_there(server, tmp_path):
    before = server.backend.replicated.index
    command = "resource restart haproxy-clone --rolling --node n2"

    (done,) = console(server.path, tmp_path, command)

    assert "was restarted on n2." in done.stdout
    later = [e for e in server.backend.replicated.history if e.index > before]
    assert {each.node for each in later if each.kind == "started"} == {"n2"}


def test_leave_that_would_leave_only_witnesses_is_refused_before_draining(
    server, tmp_path
):
    state = server.backend.replicated
    members = tuple(replace(e, is_witness=e.name != "n1") for e in state.members)
    server.backend.replicated = before = replace(state, members=members)
    leave = "cluster leave --yes --override last-home"

    dry, real = console(server.path, tmp_path, f"{leave} --dry-run", leave)

    assert (dry, real.code, server.backend.replicated) == (real, 7, before)
    assert "clusterctl cluster destroy" in real.stderr


def test_only_node_cannot_leave_and_is_told_to_destroy(
    server: ApiServerThread, tmp_path: Path
) -> None:
    state = server.backend.replicated
    server.backend.replicated = before = replace(state, members=state.members[:1])
    leave = "cluster leave --yes"

    for refused in console(server.path, tmp_path, leave, f"{leave} --override quorum"):
        assert refused.code == 7
        assert "no voter would remain" in refused.stderr
        assert "clusterctl cluster destroy" in refused.stderr
    assert server.backend.replicated == before
