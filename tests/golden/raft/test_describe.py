"""The scenario printer quotes entry data as etcd-io/raft does."""

import pytest

from clusterd.raft.entry import Entry
from tests.golden.raft import describe


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"", '""'),
        (b"it's plain", '"it\'s plain"'),
        (b'"foo"', r'"\"foo\""'),
        (b"a\\b", r'"a\\b"'),
        (b"\a\b\f\n\r\t\v", r'"\a\b\f\n\r\t\v"'),
        (b"\x00\x7f\xff", r'"\x00\x7f\xff"'),
        ("\u00e9\u00a0\U000e0001".encode(), '"\u00e9' + r'\u00a0\U000e0001"'),
    ],
)
def test_entry_data_is_quoted_like_go(data, expected):
    entry = Entry(term=1, index=3, data=data)

    assert describe.entry(entry) == f"1/3 EntryNormal {expected}"
