"""Translate the table of `clusterd.safety.pair_mode` into Promela macros.

The functions are evaluated for all facts, so the model cannot differ from the code.
"""

from dataclasses import fields
from enum import Enum
from pathlib import Path

from clusterd.safety.pair_mode import (
    Exit,
    Mode,
    PairFacts,
    Round,
    Vote,
    Way,
    mode_of,
    renews_alone,
)

TRANSITIONS = Path(__file__).with_name("transitions.txt")
"""Each change of mode that SPIN reaches in the model."""


def header(table):
    """Return table.h for a table with the rows of `TABLE`, or for a mutant of it."""
    lines = [
        f"{constant(each)} {number}"
        for kind in (Mode, Round, Vote)
        for number, each in enumerate(kind)
    ]
    lines += [
        f"MODE(n) {_decision_tree(lambda facts: mode_of(facts, table), {})}",
        f"RENEWS_ALONE(n) {_decision_tree(lambda e: renews_alone(e, table), {})}",
    ]
    columns = {
        **{f"MAY_{w.name}": [m for m in table if w in table[m].ways] for w in Way},
        "MAY_LEAD": [m for m in table if table[m].may_lead],
        "SUSPENDS_VOTE": [m for m in table if table[m].exit is Exit.SUSPEND_VOTE],
    }
    for name, modes in columns.items():
        tests = " || ".join(f"m == {constant(each)}" for each in modes)
        lines.append(f"{name}(m) ({tests or 'false'})")
    lines.append(f"OFF {len(Mode)}")
    return "".join(f"#define {each}\n" for each in lines)


def constant(value):
    if isinstance(value, Enum):
        return f"{type(value).__name__.upper()}_{value.name}"
    return str(value).lower()


def _decision_tree(function, known):
    if len(known) == len(fields(PairFacts)):
        return constant(function(PairFacts(**known)))
    field = fields(PairFacts)[len(known)]
    values = (True, False) if field.type is bool else field.type
    *branches, (_, last) = (
        (each, _decision_tree(function, known | {field.name: each})) for each in values
    )
    tree = last
    for value, branch in branches:
        if branch != last:
            tree = f"({field.name}(n) == {constant(value)} -> {branch} : {tree})"
    return tree
