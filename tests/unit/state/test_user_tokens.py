"""User tokens in the replicated state: limits, single use and revocation."""

from dataclasses import replace

import pytest

from clusterd.model.user import Role, TokenKind, User, UserToken
from clusterd.state.apply import apply
from clusterd.state.command import (
    AddUserToken,
    Proposal,
    RedeemLoginCode,
    RemoveUser,
    SetUser,
)
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.state.user_tokens import TOKENS_MAX, TOKENS_PER_USER

ALICE = User(name="alice", role=Role.ADMIN, fingerprint="a", expires_wall=1e9)
EMPTY = Replicated(format=FORMAT_2, users=(ALICE,))


def _token(digest, kind=TokenKind.API, user="alice", wall=0.0):
    return UserToken(
        digest=str(digest),
        kind=kind,
        user=user,
        role=Role.ADMIN,
        since_wall=wall,
        expires_wall=wall + 60,
    )


def _digests_after(*commands, state=EMPTY):
    for command in commands:
        state, _ = apply(state, state.index + 1, Proposal(request="", command=command))
    return [each.digest for each in state.user_tokens]


@pytest.mark.parametrize(("kind", "first"), [(TokenKind.API, 0), (TokenKind.LOGIN, 1)])
def test_further_token_is_refused_but_a_login_code_replaces_the_oldest(kind, first):
    commands = [AddUserToken(token=_token(e, kind)) for e in range(TOKENS_PER_USER + 1)]

    assert _digests_after(*commands) == [str(first + e) for e in range(TOKENS_PER_USER)]


def test_cluster_limit_counts_only_unexpired_tokens():
    tokens = tuple(_token(each, user=f"u{each}") for each in range(TOKENS_MAX))
    full = replace(EMPTY, user_tokens=tokens)
    early, late = (AddUserToken(token=_token("new", wall=e)) for e in (59.0, 60.0))

    assert "new" not in _digests_after(early, state=full)
    assert _digests_after(late, state=full) == ["new"]


@pytest.mark.parametrize(
    ("kind", "wall", "left"),
    [
        (TokenKind.LOGIN, 59.0, "first"),
        (TokenKind.LOGIN, 60.0, "code"),
        (TokenKind.SESSION, 1.0, "code"),
    ],
)
def test_only_an_unexpired_code_is_redeemed_and_only_once(kind, wall, left):
    logins = [
        RedeemLoginCode(code_digest="code", digest=each, wall=wall, expires_wall=999.0)
        for each in ("first", "second")
    ]

    assert _digests_after(AddUserToken(token=_token("code", kind)), *logins) == [left]


@pytest.mark.parametrize(
    "change",
    [
        RemoveUser(name="alice"),
        SetUser(user=replace(ALICE, role=Role.READ, fingerprint="b")),
    ],
)
def test_change_of_a_user_revokes_their_tokens_even_one_in_flight(change):
    own = AddUserToken(token=_token("own"), fingerprint="a")
    other = AddUserToken(token=_token("other", user="bob"))

    assert _digests_after(own, other, change, own) == ["other"]
