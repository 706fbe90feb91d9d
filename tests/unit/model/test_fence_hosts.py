"""Parsing of host lists, host maps and `list` output."""

import pytest

from clusterd.model.fence_hosts import (
    ENTRIES_MAX,
    HostMapError,
    parse_host_list,
    parse_host_map,
    parse_listing,
)


def test_host_list_splits_on_commas_semicolons_and_blanks() -> None:
    assert parse_host_list("Node1, node2;node3\tnode4,") == {
        "node1",
        "node2",
        "node3",
        "node4",
    }


def test_host_map_allows_escaped_spaces() -> None:
    found = parse_host_map(r"n1:Web\ 1;n2:Web\ 2 n3:a\b")

    assert found == {"n1": "Web 1", "n2": "Web 2", "n3": r"a\b"}


def test_host_map_allows_several_ports() -> None:
    assert parse_host_map("Node1:1;node2=2,3  node3:outlet:7") == {
        "node1": "1",
        "node2": "2,3",
        "node3": "outlet:7",
    }


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("node1", "entry `node1` does not have the form NODE:PORT"),
        ("node1:", "entry `node1:` does not have the form NODE:PORT"),
        (":1", "entry `:1` does not have the form NODE:PORT"),
        ("node1:1;NODE1:2", "`NODE1` is listed twice"),
    ],
)
def test_invalid_host_map_is_refused(text: str, message: str) -> None:
    with pytest.raises(HostMapError, match=message):
        parse_host_map(text)


def test_listing_yields_ports_and_names() -> None:
    assert parse_listing("1,Node1\n2,node2,ON\noff\n") == {
        "1",
        "node1",
        "2",
        "node2",
    }


def test_listing_skips_error_lines() -> None:
    assert parse_listing("Invalid host node9\nvariable x\nn*de\nnode1") == {"node1"}


def test_listing_is_bounded() -> None:
    endless = "\n".join(f"vm{number}" for number in range(2 * ENTRIES_MAX))

    assert len(parse_listing(endless)) == ENTRIES_MAX
