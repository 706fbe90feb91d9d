"""The selection of cells and the evaluation of `scripts/bench network`."""

import pytest

from tests.bench.network.command import plan
from tests.bench.network.results import Cell, Run, is_quiet, pauses, table

CELL = Cell("gap:5", "process", "clusterd")


def _plan(line):
    return {str(cell): runs for cell, runs in plan(line.split()).items()}


def _row(*runs):
    header, _, row = (each.split("|")[1:-1] for each in _lines(*runs)[:3])
    return {a.strip(): b.strip() for a, b in zip(header, row, strict=True)}


def _lines(*runs):
    return table({CELL: runs}).splitlines()


def test_options_select_a_single_cell():
    found = _plan("--products pacemaker --faults loss:60 -n 2")

    assert found == {"loss:60, process, pacemaker": 2}


def test_default_plan_has_every_product_under_the_same_faults():
    found = _plan("")

    for product in ("clusterd", "pacemaker", "keepalived"):
        assert found[f"gap:0.5, process, {product}"] == 20
        assert found[f"holder-gap:2.5, process, {product}"] == 20
        assert found[f"loss:1200, process, {product}"] == 1
        assert f"gap:10, process, {product}" in found
        assert f"power-cut, address, {product}" in found


def test_postgresql_is_not_planned_for_keepalived():
    found = _plan("--faults gap:5 --services postgresql")

    assert [*found] == ["gap:5, postgresql, clusterd", "gap:5, postgresql, pacemaker"]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("--faults flood", "unknown fault `flood`"),
        ("--faults gap:0", "positive number of seconds"),
        ("--faults gap:5s", "positive number of seconds"),
        ("--faults gap:nan", "positive number of seconds"),
        ("--faults power-cut:5", "has no length"),
        ("-n 0", "at least 1"),
        ("--products keepalived --services postgresql", "cannot manage PostgreSQL"),
    ],
)
def test_invalid_selection_is_refused(line, message, capsys):
    with pytest.raises(SystemExit):
        _plan(line)

    assert message in capsys.readouterr().err


def test_pauses_are_the_long_intervals_between_writes():
    assert pauses([0.0, 0.1, 2.0, 2.1, 3.0], 0.25) == [(0.1, 2.0), (2.1, 3.0)]


def test_quiet_time_counts_from_the_end_of_the_fault():
    assert not is_quiet([(1.0, 2.0)], since=10.0, now=15.0, seconds=6.0)
    assert is_quiet([(1.0, 2.0)], since=10.0, now=16.0, seconds=6.0)


def test_interruption_after_the_fault_restarts_the_quiet_time():
    assert not is_quiet([(12.0, 13.0)], since=10.0, now=18.0, seconds=6.0)
    assert is_quiet([(12.0, 13.0)], since=10.0, now=19.0, seconds=6.0)


def test_row_has_the_median_outage_the_counts_and_the_longest_overlap():
    row = _row(
        Run(outage=5.0, was_vacant=True),
        Run(outage=6.0, was_vacant=True, has_restarted=True, two_holders=0.5),
        Run(
            outage=19.0,
            was_vacant=True,
            has_moved=True,
            has_restarted=True,
            two_holders=1.25,
        ),
    )

    assert row == {
        "Fault": "gap:5",
        "Service": "process",
        "Product": "clusterd",
        "Runs": "3",
        "Outage (s)": "6.00 [5.00..19.00]",
        "Address removed": "3",
        "Other holder": "1",
        "Other process": "2",
        "Node lost": "0",
        "Two holders (s)": "1.25",
    }


def test_shortest_overlap_is_not_shown_as_zero():
    assert _row(Run(outage=1.0))["Two holders (s)"] == "0"
    assert _row(Run(outage=1.0, two_holders=0.004))["Two holders (s)"] == "0.01"


def test_run_without_recovery_is_marked_and_explained():
    runs = Run(outage=1.0), Run(outage=91.0, has_recovered=False, remarks=("stuck",))

    assert _row(*runs)["Outage (s)"] == "46.00 [1.00..91.00], 1 not recovered"
    assert _lines(*runs)[-1] == "- gap:5, process, clusterd, run 2: stuck"


def test_cell_without_runs_has_no_figures():
    assert [*_row().values()][3:] == ["0", *"------"]
