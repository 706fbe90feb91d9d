"""Commands that do something now, against a fake cluster behind a socket."""

from pathlib import Path

from tests.fakes.api_server import ApiServerThread
from tests.fakes.console import console


def test_a_rolling_restart_goes_on_only_while_all_is_well(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """n2 fails: n3 keeps the old copy, and somebody is told."""
    (whole,) = console(
        server.path, tmp_path, "resource restart haproxy-clone --rolling"
    )
    server.on_loop(lambda: server.backend.failing.add(("n2", "haproxy", "start")))
    before = server.backend.replicated.index
    (half,) = console(server.path, tmp_path, "resource restart haproxy-clone --rolling")

    assert (whole.code, half.code) == (0, 1), whole.stderr
    assert "was restarted on n1, n2, n3" in whole.stdout
    assert "Not touched: n3" in half.stderr
    later = [e for e in server.backend.replicated.history if e.index > before]
    assert not [each for each in later if each.node == "n3"]


def test_by_hand_only_while_the_cluster_looks_away(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """And never a second copy of what may run only once."""
    home = next(node for node, name in server.backend.running if name == "vip")
    server.on_loop(
        lambda: setattr(server.backend, "node", "n2" if home != "n2" else "n1")
    )

    refused, _, second, _, inner = console(
        server.path,
        tmp_path,
        "resource debug vip start",
        "maintenance on --resource vip",
        "resource debug vip start",
        "maintenance on --resource haproxy-clone",
        "resource debug haproxy nonsense",
    )

    assert (refused.code, second.code) == (7, 7)
    assert inner.code != 7, "maintenance of a clone is that of its copies"
    assert "the cluster looks after vip" in refused.stderr
    assert f"vip runs on {home}" in second.stderr


def test_what_is_asked_again_is_not_done_twice(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Whoever got no answer repeats the line; a second restart would hurt."""
    restart = "resource restart vip --request-id CHG1"
    first, again = console(server.path, tmp_path, restart, restart)
    two, rest = console(
        server.path,
        tmp_path,
        "standby n1 n2 --request-id CHG2",
        "standby n1 n2 n3 --request-id CHG2",
    )

    assert (first.code, again.code, two.code, rest.code) == (0, 0, 0, 0)
    assert "done before, as entry" in again.stdout
    kinds = [each.kind for each in server.backend.replicated.history]
    assert kinds.count("restart") == 1
    assert kinds.count("standby") == 2


def test_a_plan_says_who_is_interrupted_by_a_command(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Nobody has to guess what a move or an empty node costs."""
    home = next(node for node, name in server.backend.running if name == "vip")
    moved, emptied, done = console(
        server.path,
        tmp_path,
        "move vip --dry-run",
        f"standby {home} --dry-run",
        f"standby {home} --wait",
    )

    assert "vip is interrupted (at least 0.2 s)" in moved.stdout
    assert "haproxy-clone: 2 of 3 copies go on" in emptied.stdout
    assert f"{home} is empty: safe to work on" in done.stderr


def test_a_change_that_failed_is_not_called_done(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """The cluster went on and found another place; the user wanted this one."""
    server.on_loop(lambda: server.backend.failing.add(("n3", "vip", "start")))

    (moved,) = console(server.path, tmp_path, "move vip n3 --wait")

    assert moved.code == 1
    assert "1 of its operations failed: clusterctl explain vip" in moved.stdout


def test_the_last_of_a_dead_cluster_can_leave(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Only by that name: a majority may be there, and merely not be heard."""
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    refused, left = console(
        server.path,
        tmp_path,
        "cluster leave --yes",
        "cluster leave --yes --override quorum",
    )

    assert (refused.code, left.code) == (7, 0)
    assert "there: clusterctl node remove n1" in left.stderr


def test_everything_stops_and_stays_so_until_it_may_start(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """A power cut is prepared with one command, and ended with one."""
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
    assert "clusterctl cluster start" in status.stdout
    assert server.backend.running


def test_a_cluster_of_dead_nodes_is_recovered_only_by_a_clear_word(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """If the others come back, everything runs twice."""
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    asked, done = console(
        server.path, tmp_path, "cluster recover", "cluster recover --yes"
    )

    assert (asked.code, done.code) == (64, 0)
    assert "say --yes if n2, n3 are off and gone for good" in asked.stderr
    assert "n1 goes on alone; removed: n2, n3" in done.stdout


def test_a_server_behind_all_load_balancers_is_drained_by_one_command(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Each node's HAProxy has an opinion of its own; nobody logs in to three."""
    listed, drained, shown, wrong = console(
        server.path,
        tmp_path,
        "lb list",
        "lb drain haproxy-clone api/n2",
        "lb show haproxy-clone",
        "lb drain haproxy-clone api/n9",
    )

    assert "haproxy   n1  3 of 3 up  6" in listed.stdout
    assert drained.stdout.startswith("api/n2 gets no new clients from haproxy-clone")
    (rested,) = [line for line in shown.stdout.splitlines() if "DRAIN" in line]
    assert rested.split()[:6] == ["api", "n2", "DRAIN", "n1", "n2", "n3"]
    assert (wrong.code, "n1: No such server." in wrong.stderr) == (1, True)


def test_what_needs_a_ticket_runs_only_where_it_is_granted(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Granted at one site by hand, and taken back in good order."""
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
    assert "stopped  this site has no ticket payroll" in gone.stdout
    assert "started" in back.stdout
    assert "stop vip" in rested.stdout
    assert listed.stdout.split()[4:6] == ["payroll", "granted"]


def test_a_secret_goes_to_all_nodes_and_says_which_it_missed(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """One of them would fail to start what needs it, at the worst moment."""
    server.on_loop(lambda: server.backend.lose("n3"))

    (forgotten,) = console(server.path, tmp_path, "secret delete ipmi")

    assert (forgotten.code, server.backend.secrets) == (1, {"ipmi": None})
    assert forgotten.stdout == "ipmi is forgotten by all nodes but n3\n"


def test_a_resource_is_pinned_to_one_node_at_a_time(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """The newest pin counts; to stop safely what is stopped is no fault."""
    first, second, stop, again = console(
        server.path,
        tmp_path,
        "resource pin vip n3 --wait",
        "resource pin vip n2 --wait",
        "resource stop vip --safe",
        "resource stop vip --safe",
    )

    assert (first.code, stop.code, again.code) == (0, 0, 0)
    assert "vip is pinned to n2, no longer to n3" in second.stdout
    assert "vip started on n2" in second.stderr
    assert "stays as it is" in again.stdout


def test_what_ran_on_a_machine_that_went_down_waits_for_it(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """If that is wanted, and until somebody says otherwise or it is back."""
    door = server.backend
    home = next(node for node, name in door.running if name == "vip")

    _, down = console(
        server.path,
        tmp_path,
        "property set shutdown-lock=true shutdown-lock-limit=2h",
        f"standby {home} --until-reboot --override last-home --wait",
    )
    server.on_loop(lambda: door.lose(home))
    (waiting,) = console(server.path, tmp_path, "status")
    server.on_loop(lambda: door.come_back(home))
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
    assert f"vip no longer waits for {home}" in released.stdout
    assert "vip started on" in released.stderr


def _states(text: str) -> set[tuple[str, ...]]:
    return {tuple(each.split()[:3:2]) for each in text.splitlines() if each[:1] != " "}


def test_a_node_without_a_vote_is_shown_as_one(
    server: ApiServerThread, tmp_path: Path
) -> None:
    """Two votes are left, and both are needed."""
    taken, again, shown = console(
        server.path,
        tmp_path,
        "quorum vote n3 off",
        "quorum vote n3 off",
        "quorum",
    )

    assert (taken.code, again.code, shown.code) == (0, 0, 0), taken.stderr
    assert "n3 has no vote already" in again.stdout
    assert "quorum 2/2, 2 needed" in shown.stdout
    assert "none" in shown.stdout
