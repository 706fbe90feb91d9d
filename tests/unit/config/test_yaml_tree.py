"""YAML parsing: encodings, limits, aliases and source spans."""

import pytest

from clusterd.config.diagnostic import Code, Span
from clusterd.config.report import Report, split_lines
from clusterd.config.yaml_tree import (
    DEPTH_MAX,
    SIZE_MAX,
    MappingNode,
    Scalar,
    SequenceNode,
    decode,
    read,
)


def codes(text: str) -> list[Code]:
    """Return the diagnostic codes for a text that cannot be parsed."""
    report = Report("f", split_lines(text))
    assert read(text, report) is None
    return [each.code for each in report.diagnostics()]


def test_scalars_are_kept_as_written() -> None:
    text = "a: no\nb: 0x10\nc: '1_000'\n"

    node = read(text, Report("f", split_lines(text)))

    assert isinstance(node, MappingNode)
    values = [each for _, each in node.entries if isinstance(each, Scalar)]
    assert [each.text for each in values] == ["no", "0x10", "1_000"]
    assert values[2].span == Span(3, 4, 7)


def test_empty_value_is_null_but_empty_string_is_not() -> None:
    text = "- \n- ''\n- ~\n- 'null'\n"

    node = read(text, Report("f", split_lines(text)))

    assert isinstance(node, SequenceNode)
    nulls = [isinstance(each, Scalar) and each.is_null for each in node.items]
    assert nulls == [True, False, True, False]


@pytest.mark.parametrize(
    ("text", "code"),
    [
        pytest.param("", Code.EMPTY, id="nothing"),
        pytest.param("# only words\n", Code.EMPTY, id="comment"),
        pytest.param("---\n...\n", Code.EMPTY, id="empty document"),
        pytest.param("a: 1\n---\nb: 2\n", Code.UNSUPPORTED_YAML, id="two documents"),
        pytest.param("? [a]\n: b\n", Code.UNSUPPORTED_YAML, id="a list as key"),
        pytest.param("a: *b\n", Code.UNSUPPORTED_YAML, id="unknown alias"),
        pytest.param("a: !!int 3\n", Code.UNSUPPORTED_YAML, id="tag"),
        pytest.param("a: [1, 2\n", Code.SYNTAX, id="open bracket"),
        pytest.param('a: "\\UFFFFFFFF"\n', Code.SYNTAX, id="absurd escape"),
        pytest.param('a: "\\0"\n', Code.ENCODING, id="null character"),
        pytest.param('a: "\\ud800"\n', Code.ENCODING, id="half a character"),
        pytest.param("a: \x07\n", Code.ENCODING, id="bell"),
        pytest.param("a: @x\n", Code.SYNTAX, id="reserved sign"),
        pytest.param("a:\n\t- b\n", Code.TAB, id="tab"),
        pytest.param("a:\n  - b\n\tc: d\n", Code.TAB, id="tab after spaces"),
        pytest.param("[" * (DEPTH_MAX + 1), Code.TOO_LARGE, id="too deep"),
        pytest.param("[" * 100_000, Code.TOO_LARGE, id="absurdly deep"),
        pytest.param("x" * (SIZE_MAX + 1), Code.TOO_LARGE, id="too long"),
    ],
)
def test_invalid_yaml_has_specific_code(text: str, code: Code) -> None:
    assert codes(text) == [code]


def test_u2028_counts_as_line_break() -> None:
    text = "\u2028\x00"
    report = Report("f", split_lines(text))

    read(text, report)

    assert [each.span for each in report.diagnostics()] == [Span(2, 1)]


def test_aliases_are_followed() -> None:
    """One list of operations for three resources is what they are for."""
    text = "a: &x [1]\nb: *x\n"

    node = read(text, Report("f", split_lines(text)))

    assert isinstance(node, MappingNode)
    assert node.entries[0][1] is node.entries[1][1]


def test_invalid_utf_8_has_position() -> None:
    _, report = decode(b"a: 1\nname: \xe9t\xe9\n", "f")

    assert report is not None
    (error,) = report.diagnostics()
    assert (error.code, error.span) == (Code.ENCODING, Span(2, 7))


def test_utf_16_is_mentioned_in_hint() -> None:
    _, report = decode("a: 1".encode("utf-16"), "f")

    assert report is not None
    assert "UTF-16" in (report.diagnostics()[0].hint or "")


def test_byte_order_mark_is_stripped() -> None:
    text, report = decode(b"\xef\xbb\xbfa: 1", "f")

    assert (text, report) == ("a: 1", None)
