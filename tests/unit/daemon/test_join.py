"""Join tokens that a member rejects before it proposes anything."""

import pytest

from clusterd.daemon.membership.join import token_refusal
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.state.replicated import JoinToken, Replicated

N2 = NodeName("n2")


@pytest.mark.parametrize(
    ("used_by", "member", "is_admitted"),
    [
        pytest.param("", None, True, id="fresh token"),
        pytest.param("n2", MemberState.PENDING, True, id="retry after a lost answer"),
        pytest.param("n2", None, False, id="removed node"),
        pytest.param("n2", MemberState.OFFLINE, False, id="member that has run"),
        pytest.param("n3", MemberState.PENDING, False, id="used by another node"),
    ],
)
def test_used_token_only_repeats_an_unfinished_join(used_by, member, is_admitted):
    members = (
        [Member(name=N2, raft_id=2, address="a:1", state=member)] if member else []
    )
    token = JoinToken(digest="d", expires_wall=10.0, used_by=used_by)
    state = Replicated(members=tuple(members), tokens=(token,))

    assert (token_refusal(state, "d", N2, 5.0) == "") is is_admitted
    assert "expired" in token_refusal(state, "d", N2, 11.0)
    assert "unknown" in token_refusal(state, "other", N2, 5.0)
