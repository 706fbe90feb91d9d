"""Tab-separated output."""

from clusterd.cli.layout import format_tsv


def test_header_comes_first_and_lists_are_joined() -> None:
    rows: list[dict[str, object]] = [
        {"name": "vip", "nodes": ["n1", "n2"], "up": True},
        {"name": "web"},
    ]

    assert format_tsv(rows) == "name\tnodes\tup\nvip\tn1,n2\ttrue\nweb\t\t"


def test_nested_values_are_omitted_and_whitespace_is_collapsed() -> None:
    rows: list[dict[str, object]] = [
        {"members": [{"name": "a"}], "lease": {"valid": True}, "note": "a\tb\nc"}
    ]

    assert format_tsv(rows) == "note\na b c"
