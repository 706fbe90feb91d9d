"""SPIN checks the table of a pair's modes, and finds the fault in each mutant of it."""

import re
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.safety.pair_mode import TABLE, Mode, Way
from tests.model.table import constant, header

pytestmark = [
    pytest.mark.untimed,
    pytest.mark.skipif(
        not (shutil.which("spin") and shutil.which("cc")), reason="needs spin and gcc"
    ),
]

MODEL = Path(__file__).with_name("pair.pml")
TWO_HOLDERS, NO_WAY_OUT = "runs[0]&&runs[1]", "!(up["


def verify(directory, kind, table):
    shutil.copy(MODEL, directory)
    (directory / "table.h").write_text(header(table))
    # -o3 merges no statements, so that each unreached one is listed.
    script = f"spin -o3 -D{kind} -a pair.pml && cc -o pan pan.c && ./pan -m2000000"
    return subprocess.check_output(["sh", "-c", script], cwd=directory, text=True)


def changed(mode, **columns):
    return {**TABLE, mode: replace(TABLE[mode], **columns)}


@pytest.mark.parametrize("kind", ["BARE", "TIEBREAKER", "FENCE"])
def test_one_holder_and_a_way_out_in_every_state(tmp_path, kind):
    report = verify(tmp_path, kind, TABLE)

    assert "errors: 0" in report, report
    assert "too small" not in report
    outside = {Mode.REMOVED, Mode.NO_PAIR}
    outside |= set() if kind == "TIEBREAKER" else {Mode.ROUND_LOST, Mode.ROUND_OPEN}
    assert set(re.findall(r"MODE_\w+", report)) == set(map(constant, outside))


def test_model_has_a_step_for_every_way():
    assert all(f"&& MAY_{each.name}(mode[i])" in MODEL.read_text() for each in Way)


def test_manual_shows_the_table():
    page = (MODEL.parents[2] / "docs/explanation/pairs.md").read_text()
    lines = [each for each in page.splitlines() if each.startswith("| `")]
    rows = [[cell.strip(" `") for cell in each.split("|")[1:-1]] for each in lines]
    words = {True: "yes", False: "no"}

    assert [[mode, *rest] for mode, _, *rest in rows] == [
        [
            mode.value,
            words[rule.may_renew_alone],
            words[rule.may_lead],
            ", ".join(each.value for each in rule.ways),
            rule.exit.value,
        ]
        for mode, rule in TABLE.items()
    ]


MUTANTS = {
    "does not ask": ("FENCE", changed(Mode.ASKING, may_lead=True), TWO_HOLDERS),
    "leads although superseded": (
        "BARE",
        changed(Mode.SUPERSEDED, may_lead=True),
        TWO_HOLDERS,
    ),
    "claims during a change": (
        "TIEBREAKER",
        changed(Mode.CHANGING, ways=(Way.CLAIM, Way.OVERRIDE)),
        TWO_HOLDERS,
    ),
    "has no override": ("BARE", changed(Mode.NO_VOTE, ways=()), NO_WAY_OUT),
}


@pytest.mark.parametrize("name", MUTANTS)
def test_mutant_is_caught(tmp_path, name):
    kind, table, violation = MUTANTS[name]

    first_line = verify(tmp_path, kind, table).splitlines()[0]

    assert "assertion violated" in first_line
    assert violation in first_line
