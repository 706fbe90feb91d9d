"""Hypothesis strategies for rule conditions."""

from hypothesis import strategies as st

from clusterd.config.schema_rules import DATE_TESTS, SOURCES, TESTS, TYPES
from clusterd.model.cib import (
    Condition,
    DateExpression,
    Expression,
    Malformed,
    OperationExpression,
    ResourceExpression,
    Rule,
)
from clusterd.model.resource import Ruled

words = st.sampled_from(("rack", "#uname", "no", "a: b", "2026-01-01", "10s", "1"))
maybe_words = st.none() | words
tables = st.dictionaries(st.sampled_from(("hours", "weekdays", "x")), words, max_size=2)

_leaves: st.SearchStrategy[Condition] = st.one_of(
    st.builds(
        Expression,
        attribute=words,
        operation=st.sampled_from(TESTS),
        value=maybe_words,
        type=st.none() | st.sampled_from(TYPES),
        value_source=st.none() | st.sampled_from(SOURCES),
    ),
    st.builds(
        DateExpression,
        operation=st.sampled_from(DATE_TESTS),
        start=maybe_words,
        end=maybe_words,
        duration=st.none() | tables,
        spec=st.none() | tables,
    ),
    st.builds(
        ResourceExpression, standard=maybe_words, provider=maybe_words, type=maybe_words
    ),
    st.builds(OperationExpression, name=maybe_words, interval=maybe_words),
    st.builds(Malformed, text=words),
)


def _joined(inner: st.SearchStrategy[Condition]) -> st.SearchStrategy[Condition]:
    return st.builds(
        Rule,
        boolean_op=st.sampled_from(("and", "or")),
        conditions=st.lists(inner, max_size=3).map(tuple),
    )


conditions = st.recursive(_leaves, _joined, max_leaves=4)


_SOME: tuple[Condition | None, ...] = (
    None,
    Expression(attribute="#uname", operation="eq", value="no"),
    Rule(
        boolean_op="or",
        conditions=(
            DateExpression(operation="date_spec", spec={"hours": "9-17"}),
            Malformed(text="a: b"),
        ),
    ),
)


def rule_lists(*parts: str) -> st.SearchStrategy[tuple[Ruled, ...]]:
    """Draw lists of rules that set some of `parts`."""
    pool = [
        Ruled(when=when, **{part: {"key": "1" if part == "utilization" else "no"}})
        for when in _SOME
        for part in parts
    ]
    return st.sampled_from(((), tuple(pool[:1]), tuple(pool)))
