"""SPIN checks the table of a pair's modes, and finds the fault in each mutant of it."""

import re
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.safety.pair_mode import TABLE, Mode, Way
from tests.model.table import TRANSITIONS, header

pytestmark = [
    pytest.mark.untimed,
    pytest.mark.skipif(
        not (shutil.which("spin") and shutil.which("cc")), reason="needs spin and gcc"
    ),
]

MODEL = Path(__file__).with_name("pair.pml")
KINDS = ("bare", "tiebreaker", "fence")
TWO_HOLDERS, NO_WAY_OUT = "runs[0]&&runs[1]", "!(up["


def verify(directory, kind, table):
    shutil.copy(MODEL, directory)
    (directory / "table.h").write_text(header(table))
    script = f"spin -D{kind} -a pair.pml && cc -o pan pan.c && ./pan -m2000000"
    return subprocess.check_output(["sh", "-c", script], cwd=directory, text=True)


def changed(mode, **columns):
    return {**TABLE, mode: replace(TABLE[mode], **columns)}


@pytest.fixture(scope="module")
def reports(tmp_path_factory):
    return {e: verify(tmp_path_factory.mktemp(e), e.upper(), TABLE) for e in KINDS}


def transitions(report):
    names = [*(each.value for each in Mode), "off"]
    found = re.findall(r"transition (\d+) (\d+)", report)
    return {(names[int(old)], names[int(new)]) for old, new in found}


@pytest.mark.parametrize("kind", KINDS)
def test_one_holder_and_a_way_out_in_every_state(reports, kind):
    report = reports[kind]

    assert "errors: 0" in report, report
    assert "too small" not in report
    outside = {Mode.REMOVED, Mode.NO_PAIR}
    outside |= set() if kind == "tiebreaker" else {Mode.ROUND_LOST, Mode.ROUND_OPEN}
    reached = {Mode(new) for _, new in transitions(report) if new != "off"}
    assert reached == set(Mode) - outside


def test_stored_transitions_are_those_of_the_model(reports, request):
    """The sequences of the real node are checked against that file."""
    found = sorted(transitions("".join(reports.values())))
    text = "".join(f"{old} {new}\n" for old, new in found if old != new)
    if request.config.getoption("--accept"):
        TRANSITIONS.write_text(text)

    assert TRANSITIONS.read_text() == text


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
            words[rule.may_restart],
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

    (line,) = re.findall("assertion violated.*", verify(tmp_path, kind, table))

    assert violation in line
