"""The Galera bootstrap election never chooses a node that could lose data."""

from pathlib import Path

import pytest

from clusterd.builtin_agents.galera.data_directory import DataDirectory
from clusterd.builtin_agents.galera.election import (
    BOOTSTRAPPING,
    EMPTY,
    NON_PRIMARY,
    PARTIAL,
    SERVING,
    STANDALONE,
    choose_bootstrap_node,
    describe_problem,
    is_catching_up,
    mark_safe_to_bootstrap,
    measure_flow_control,
    parse_position,
    parse_recovery,
    parse_state,
)
from clusterd.ocf.faults import Failed

OURS = "c92f52e7-f9e9-11f1-bf8b-2eef33ac17cd"
THEIRS = "bda8ed4a-f9e9-11f1-a9b7-631e8f39996e"
NONE = "00000000-0000-0000-0000-000000000000"
MEMBERS = ("n1", "n2", "n3")


def state(uuid: str, seqno: str, flag: str) -> str:
    """Write a `grastate.dat` as Galera does."""
    return (
        f"# GALERA saved state\nversion: 2.1\nuuid:    {uuid}\n"
        f"seqno:   {seqno}\nsafe_to_bootstrap: {flag}\n"
    )


@pytest.mark.parametrize(
    ("reports", "node"),
    [
        ({"n1": f"{OURS}:7", "n2": f"{OURS}:9", "n3": f"{OURS}:8"}, "n2"),
        ({"n1": f"{OURS}:7", "n2": f"{OURS}:7", "n3": EMPTY}, "n1"),
        ({"n1": f"{OURS}:7", "n2": f"{OURS}:7:last", "n3": f"{OURS}:7"}, "n2"),
        ({"n1": f"{OURS}:7:torn", "n2": f"{OURS}:7", "n3": f"{OURS}:6"}, "n2"),
        ({"n1": f"{OURS}:7:torn", "n2": f"{OURS}:6", "n3": f"{OURS}:6"}, "n1"),
        ({"n1": EMPTY, "n2": EMPTY, "n3": f"{OURS}:0"}, "n3"),
        ({"n1": EMPTY, "n2": STANDALONE, "n3": EMPTY}, "n2"),
        ({"n1": EMPTY, "n2": EMPTY, "n3": EMPTY}, "n1"),
    ],
)
def test_newest_data_wins(reports: dict[str, str], node: str) -> None:
    assert choose_bootstrap_node(MEMBERS, reports).node == node


@pytest.mark.parametrize(
    ("reports", "why"),
    [
        ({"n1": f"{OURS}:7", "n2": f"{OURS}:9"}, "waiting for n3"),
        ({"n1": f"{OURS}:7", "n2": f"{OURS}:9", "n3": SERVING}, "waiting for n3"),
        ({"n1": EMPTY, "n2": EMPTY}, "waiting for n3"),
        (
            {"n1": f"{OURS}:7", "n2": BOOTSTRAPPING, "n3": f"{OURS}:9"},
            "n2 is bootstrapping",
        ),
        (
            {"n1": f"{OURS}:7", "n2": NON_PRIMARY, "n3": f"{OURS}:9"},
            "outside a primary component",
        ),
        (
            {"n1": f"{OURS}:7", "n2": f"{THEIRS}:9", "n3": EMPTY},
            "different Galera clusters",
        ),
        (
            {"n1": STANDALONE, "n2": f"{OURS}:9", "n3": EMPTY},
            "different Galera clusters",
        ),
        (
            {"n1": STANDALONE, "n2": STANDALONE, "n3": EMPTY},
            "different Galera clusters",
        ),
    ],
)
def test_no_node_is_chosen_when_in_doubt(reports: dict[str, str], why: str) -> None:
    verdict = choose_bootstrap_node(MEMBERS, reports)

    assert verdict.node == ""
    assert why in verdict.why


def test_reason_explains_the_effect_of_removing_a_missing_member() -> None:
    verdict = choose_bootstrap_node(MEMBERS, {"n1": f"{OURS}:7", "n2": f"{OURS}:9"})
    assert "from parameter `members`; n2 then bootstraps" in verdict.why
    assert "at seqno 9" in verdict.why

    verdict = choose_bootstrap_node(
        MEMBERS, {"n1": f"{OURS}:7", "n2": f"{THEIRS}:9", "n3": STANDALONE}
    )
    for each in (f"n1 ({OURS}:7)", f"n2 ({THEIRS}:9)", "n3 (never replicated)"):
        assert each in verdict.why


def test_last_member_to_leave_needs_only_a_majority() -> None:
    last = f"{OURS}:9:last"

    assert choose_bootstrap_node(MEMBERS, {"n2": last, "n3": f"{OURS}:7"}).node == "n2"
    assert choose_bootstrap_node(MEMBERS, {"n2": last}).node == ""
    assert choose_bootstrap_node(MEMBERS, {"n2": last, "n3": EMPTY}).node == ""
    assert choose_bootstrap_node(MEMBERS, {"n2": last, "n3": f"{OURS}:10"}).node == ""


def test_removed_member_is_ignored() -> None:
    reports = {"n1": f"{OURS}:7", "n2": f"{OURS}:9", "n3": f"{OURS}:10"}

    assert choose_bootstrap_node(("n1", "n2"), reports).node == "n2"


@pytest.mark.parametrize(
    ("text", "position"),
    [
        (state(OURS, "7", "0"), f"{OURS}:7"),
        (state(OURS, "7", "1"), f"{OURS}:7:last"),
        (state(OURS, "-1", "0"), None),
        (state(OURS, "18446744073709551615", "1"), None),
        (state(NONE, "-1", "1"), None),
        (state(NONE, "0", "1"), None),
        ("", None),
        ("seqno", None),
    ],
)
def test_only_a_clean_shutdown_leaves_a_saved_position(
    text: str, position: str | None
) -> None:
    found = parse_state(text)

    assert (found and str(found)) == position


def test_position_round_trips_through_text() -> None:
    for text in (f"{OURS}:7", f"{OURS}:0:last", f"{OURS}:7:torn"):
        assert str(parse_position(text)) == text


def test_recovered_position_is_found_in_the_log() -> None:
    line = "2026-12-17 [Note] WSREP: Recovered position: "

    assert str(parse_recovery(f"x\n{line}{OURS}:12,0-1-5\ny\n")) == f"{OURS}:12"
    assert parse_recovery(f"{line}{NONE}:-1\n") is None
    with pytest.raises(ValueError, match="no position"):
        parse_recovery("[ERROR] InnoDB: corrupt")


def test_prepared_transactions_mark_the_position_as_torn() -> None:
    error = "[ERROR] Found 1 prepared transactions! It means that server was not shut"
    line = f"[Note] WSREP: Recovered position: {OURS}:12\n"

    assert str(parse_recovery(f"{error}\n{line}")) == f"{OURS}:12:torn"


def test_marking_safe_to_bootstrap_changes_only_that_flag() -> None:
    assert mark_safe_to_bootstrap(state(OURS, "7", "0")) == state(OURS, "7", "1")


def test_non_primary_member_is_not_serving() -> None:
    good = {"wsrep_cluster_status": "Primary", "wsrep_ready": "ON"}

    assert describe_problem(good) == ""
    assert "quorum lost" in describe_problem(
        good | {"wsrep_cluster_status": "non-Primary"}
    )
    assert "not ready" in describe_problem(good | {"wsrep_ready": "OFF"})


def test_member_that_is_catching_up_has_not_failed() -> None:
    state = {"wsrep_ready": "OFF", "wsrep_cluster_status": "Primary"}

    for each in ("Joining: receiving State Transfer", "Joined"):
        assert is_catching_up(state | {"wsrep_local_state_comment": each})
    assert not is_catching_up(state | {"wsrep_local_state_comment": "Initialized"})
    assert not is_catching_up({"wsrep_local_state_comment": "Joined"})


def test_flow_control_is_measured_since_the_last_sample() -> None:
    paused = "wsrep_flow_control_paused_ns"
    share, record = measure_flow_control("", {paused: "4000000000"}, 100.0)
    assert share == 0

    assert measure_flow_control(record, {paused: "9000000000"}, 110.0)[0] == 50
    assert measure_flow_control(record, {paused: "4000000000"}, 110.0)[0] == 0
    assert measure_flow_control(record, {paused: "1000"}, 110.0)[0] == 0
    assert measure_flow_control(record, {}, 110.0) == (0, "")


def test_saved_view_is_removed_before_a_start(tmp_path: Path) -> None:
    (tmp_path / "grastate.dat").write_text(state(OURS, "7", "0"))
    (tmp_path / "gvwstate.dat").write_text("my_uuid: 1f757da2\n")
    data = DataDirectory(str(tmp_path))

    data.remove_saved_view()
    data.remove_saved_view()

    assert [each.name for each in tmp_path.iterdir()] == ["grastate.dat"]


def test_databases_without_a_position_are_a_partial_copy_after_a_begun_join(tmp_path):
    (tmp_path / "grastate.dat").write_text(state(NONE, "-1", "0"))
    (tmp_path / "test").mkdir()
    (tmp_path / "test/db.opt").touch()
    data = DataDirectory(str(tmp_path))
    assert data.describe(str) == EMPTY

    (tmp_path / "test/t.ibd").touch()
    assert data.describe(str) == STANDALONE

    data.begin_join(EMPTY)
    assert data.describe(str) == PARTIAL


@pytest.mark.parametrize(
    ("is_joining", "saved", "recovered", "expected"),
    [
        (True, "", "", EMPTY),
        (True, "", f"{OURS}:9", EMPTY),
        (True, "", f"{OURS}:5", f"{OURS}:5"),
        (True, f"uuid: {OURS}\nseqno: -1", f"{OURS}:9", f"{OURS}:9"),
        (True, f"uuid: {OURS}\nseqno: -1", "", None),
        (False, "", f"{OURS}:9", f"{OURS}:9"),
        (False, "", "", None),
    ],
)
def test_only_what_a_transfer_has_partly_replaced_counts_as_no_data(
    tmp_path, is_joining, saved, recovered, expected
):
    (tmp_path / "mysql").mkdir()
    (tmp_path / "grastate.dat").write_text(saved)
    data = DataDirectory(str(tmp_path))
    if is_joining:
        data.begin_join(f"{OURS}:5:last")
    (tmp_path / "ibdata1").write_text("written since")
    output = recovered and f"Recovered position: {recovered}"

    if expected is None:
        with pytest.raises(Failed, match="no position"):
            data.describe(lambda: output)
    else:
        assert data.describe(lambda: output) == expected


def test_data_that_a_transfer_has_not_reached_outlasts_failed_recoveries(tmp_path):
    (tmp_path / "mysql").mkdir()
    (tmp_path / "ibdata1").touch()
    data = DataDirectory(str(tmp_path))
    data.begin_join(f"{OURS}:5")

    def recover():
        with (tmp_path / "ibdata1").open("a") as file:
            file.write("page")
        return "[ERROR] no tmpdir"

    for _ in range(2):
        with pytest.raises(Failed, match="no tmpdir"):
            data.describe(recover)
    assert data.describe(lambda: f"Recovered position: {OURS}:5") == f"{OURS}:5"


@pytest.mark.parametrize(("other", "chosen"), [(EMPTY, ""), (f"{OURS}:5", "n2")])
def test_partial_copy_is_replaced_only_by_complete_data(other, chosen):
    reports = {"n1": EMPTY, "n2": other, "n3": PARTIAL}

    assert choose_bootstrap_node(MEMBERS, reports).node == chosen
