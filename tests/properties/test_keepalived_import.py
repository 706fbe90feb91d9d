"""Property tests: a keepalived import never crashes, and drops nothing silently."""

import random
import re

import pytest

from clusterd.config.import_report import Disposition
from clusterd.config.keepalived.keywords import KEYWORDS
from clusterd.config.keepalived.source import KeepalivedError
from tests.unit.config.keepalived.texts import FULL, imported

LINES = FULL.splitlines()
_ODD_WORDS = """
{ } { } ; " ' "" \\ # ! $A $A=1 ${A} @n1 @^n2 ~SEQ(A,3) ~LST(A,x,y) {{ }} / - : or
0 -1 1.5 255 256 99999999999999999999 ² é \x07 null true ~ * reverse include
0.0.0.0 ::1 fe80::1 224.0.0.1 10.0.0.0/30 10.0.0.1/0 secret:a
"""
WORDS = [
    *sorted({keyword for each in KEYWORDS.values() for keyword in each}),
    *FULL.split(),
    *_ODD_WORDS.split() * 5,
]


def _mutated(draw):
    rows = [each.split() for each in LINES]
    for _ in range(draw.choice((1, 2, 5, 20))):
        at = draw.randrange(len(rows))
        row = rows[at]
        start = draw.randint(0, len(row))
        match draw.randrange(5):
            case 0:
                del rows[at]
            case 1:
                rows[draw.randrange(len(rows)) : 0] = [
                    [*e] for e in rows[at : at + draw.randint(1, 12)]
                ]
            case 2:
                rows.insert(at, draw.choices(WORDS, k=draw.randint(1, 3)))
            case _:
                row[start : start + draw.randint(0, 2)] = draw.choices(
                    WORDS, k=draw.randint(0, 2)
                )
    return "\n".join(map(" ".join, rows))


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(e, marks=pytest.mark.long) for e in range(1, 100))]
)
def test_damaged_file_gives_a_valid_configuration_or_an_error_with_its_place(seed):
    draw = random.Random(seed)  # noqa: S311  # Reproducible input.
    errors = []
    for _ in range(25):
        texts = [_mutated(draw) for _ in range(draw.choice((1, 1, 2)))]
        try:
            imported(
                *texts, members=draw.choice(((), ("n1", "n2"), ("n1", "n2", "n3")))
            )
        except KeepalivedError as error:
            errors.append(str(error))

    assert len(errors) < 12
    assert all(re.match(r"\w+\.conf(:\d+)?: error: ", each) for each in errors)


def _named_lines(found):
    mentioned = re.findall(r"\(line (\d+)\)", found.report)
    refused = {e.line for e in found.notes if e.disposition is Disposition.REFUSED}
    lost = {each.line for each in found.notes if each.is_loss}
    return refused | lost | set(map(int, mentioned))


def _enclosing(lines, number):
    """Return the numbers of a line and of the heads of the blocks around it."""
    heads = []
    for at, line in enumerate(lines[: number - 1], start=1):
        heads = [*heads, at] if "{" in line else heads[:-1] if "}" in line else heads
    return {number, *heads}


@pytest.mark.variation
def test_each_statement_changes_the_result_or_is_named_in_the_report():
    whole = imported(FULL)
    named = _named_lines(whole)
    silent = []
    for number, line in enumerate(LINES, start=1):
        if "{" in line or "}" in line or named & _enclosing(LINES, number):
            continue
        found = imported("\n".join([*LINES[: number - 1], "", *LINES[number:]]))
        if (found.text, found.notes) == (whole.text, whole.notes):
            silent.append(line)

    assert silent == []


@pytest.mark.long
def test_unknown_statement_is_named_wherever_it_stands():
    silent = []
    for number in range(1, len(LINES) + 1):
        lines = [*LINES[: number - 1], "mystery", *LINES[number - 1 :]]
        found = imported("\n".join(lines))
        is_named = "mystery" in found.text + found.report
        if not is_named and not _named_lines(found) & _enclosing(lines, number):
            silent.append(number)

    assert silent == []
