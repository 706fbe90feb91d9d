"""Classification of peers by name and Raft ID."""

import pytest

from clusterd.membership.standing import Standing, standing_of
from clusterd.model.membership import Member
from clusterd.model.names import NodeName

# ID 2 had the name n2 before ID 5. ID 3 is gone. ID 4 is being dropped from Raft.
MEMBERS = [
    Member(name=NodeName("n1"), raft_id=1, address="a:1"),
    Member(name=NodeName("n2"), raft_id=5, address="b:1"),
]


@pytest.mark.parametrize(
    ("name", "raft_id", "expected"),
    [
        pytest.param("n2", 5, Standing.MEMBER, id="member"),
        pytest.param("n3", 3, Standing.REMOVED, id="removed"),
        pytest.param("n2", 2, Standing.REMOVED, id="removed and its name reused"),
        pytest.param("n4", 4, Standing.LEAVING, id="still a voter"),
        pytest.param("n6", 6, Standing.UNKNOWN, id="joined later"),
        pytest.param("n2", 7, Standing.UNKNOWN, id="replaces a known member"),
        pytest.param("n2", 0, Standing.UNKNOWN, id="ID not stated"),
    ],
)
def test_standing_follows_the_raft_id(name, raft_id, expected):
    assert standing_of(name, raft_id, MEMBERS, 6, {1, 4, 5}) is expected


def test_name_and_raft_id_must_belong_to_the_same_member():
    assert standing_of(NodeName("n2"), 1, MEMBERS, 6, {1, 5}) is not Standing.MEMBER


def test_node_with_an_empty_log_reports_nobody_as_removed():
    assert standing_of(NodeName("n1"), 1, (), 1, ()) is Standing.UNKNOWN
