"""The bounded matcher finds the same matches and groups as `re`."""

import re

from hypothesis import assume, given, settings
from hypothesis import strategies as st

from clusterd.model.pattern_program import Program, parse

ATOMS = [
    r"a",
    r"b",
    r"-",
    r"A",
    r".",
    r"[ab]",
    r"[^a]",
    r"\w",
    r"^",
    r"$",
    r"\b",
    r"\1",
    r"\2",
    r"(?<=a)",
    r"(?<!b)",
    r"(?:)",
]
GROUPS = ["(", "(?:", "(?=", "(?!", "(?>", "(?i:", "(?(1)"]
REPEATS = ["*", "+", "?", "{2}", "{1,3}", "{2,}", "*?", "+?", "??", "{,2}?"]


def _combined(inner):
    return st.one_of(
        st.builds("{}{}".format, inner, inner),
        st.builds("{}|{}".format, inner, inner),
        st.builds("{}{})".format, st.sampled_from(GROUPS), inner),
        st.builds("({}){}".format, inner, st.sampled_from(REPEATS)),
    )


@settings(max_examples=300, derandomize=True, deadline=None)
@given(
    st.recursive(st.sampled_from(ATOMS), _combined, max_leaves=6),
    st.lists(st.text("ab-", max_size=6), min_size=4, max_size=4),
)
def test_program_and_re_find_the_same_submatches(text, names):
    try:
        expression = re.compile(text)
    except re.error:
        assume(False)
    program = Program(parse(text))
    for name in names:
        match = expression.search(name)
        expected = match and (match[0], *match.groups(""))
        assert program.search(name, 10**6)[0] == expected
