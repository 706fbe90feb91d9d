"""Text layout: tables, wrapping, styles and encodings."""

from clusterd.cli.layout import (
    Span,
    Style,
    ansi_text,
    flow_parts,
    for_encoding,
    line,
    plain_text,
    table,
)


def test_table_is_aligned_and_not_truncated() -> None:
    lines = table(("A", "B"), [("x" * 50, "1"), ("y", "2")])

    assert plain_text(lines).splitlines() == [
        f"A{' ' * 51}B",
        f"{'x' * 50}  1",
        f"y{' ' * 51}2",
    ]


def test_empty_columns_are_omitted() -> None:
    lines = table(("A", "NOTE", "B"), [("1", "", "2")])

    assert plain_text(lines) == "A  B\n1  2"


def test_empty_cell_keeps_its_column() -> None:
    lines = table(("A", "B", "C"), [("1", "", "3"), ("1", "2", "")])

    assert plain_text(lines) == "A  B  C\n1     3\n1  2"


def test_styles_do_not_change_text() -> None:
    lines = (line("a ", Span("b", Style.BAD)),)

    assert plain_text(lines) == "a b"
    assert ansi_text(lines) == "a \x1b[1;31mb\x1b[0m"


def test_symbols_fall_back_to_ascii() -> None:
    assert for_encoding("✖ n1 → n2 …", "ascii") == "x n1 -> n2 ..."
    assert for_encoding("✖", "UTF-8") == "✖"


def test_narrow_table_wraps_at_word_boundaries() -> None:
    rows = [("haproxy", "n1 n2 n3", "moved by bob"), ("vip", "n1", "")]

    assert plain_text(table(("A", "ON", "NOTE"), rows, 23)).splitlines() == [
        "A        ON     NOTE",
        "haproxy  n1 n2  moved",
        "         n3     by bob",
        "vip      n1",
    ]
    assert "haproxy" in plain_text(table(("A", "ON", "NOTE"), rows, 1))


def test_parts_flow_to_next_line_unbroken() -> None:
    parts = [line("NODES  n1"), line("n2"), line("n3 standby")]

    assert plain_text(flow_parts(parts, 16, 7, gap=2)) == (
        "NODES  n1  n2\n       n3 standby"
    )


def test_control_characters_are_replaced() -> None:
    lines = (line("a\tb\x1b[2Jc\x00", Span("\x07d", Style.BAD)),)

    assert plain_text(lines) == "a b�[2Jc��d"
    assert ansi_text(lines) == "a b�[2Jc�\x1b[1;31m�d\x1b[0m"
