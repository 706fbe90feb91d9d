"""Apply the commands that add and revoke user tokens (log format 2).

Login codes and sessions get no history entry: role `read` can create them, and could
otherwise push the cluster's events out of the history. The audit log has them.
"""

from dataclasses import replace

from clusterd.model.user import TokenKind, UserToken
from clusterd.state.command import AddUserToken, RedeemLoginCode, RevokeUserToken
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply

TOKENS_MAX = 1_000
TOKENS_PER_USER = 20
"""Of each kind. A further login code or session replaces the user's oldest."""

_UNKNOWN = Refused(why=Refusal.BAD_TOKEN, text="the token is unknown, used or expired")


def add_user_token(
    state: Replicated, command: AddUserToken
) -> tuple[Replicated, Reply]:
    """Store a token's digest, unless its user has changed since the request."""
    token = command.token
    if command.fingerprint and state.user(command.fingerprint) is None:
        text = f"user {token.user} was removed or replaced; no token was created"
        return state, Refused(why=Refusal.UNKNOWN_USER, text=text)
    return _store(state, token)


def redeem_login_code(
    state: Replicated, command: RedeemLoginCode
) -> tuple[Replicated, Reply]:
    """Replace a login code by a session of the same user and role."""
    code = find_token(state, command.code_digest, command.wall)
    if code is None or code.kind is not TokenKind.LOGIN:
        return state, _UNKNOWN
    session = replace(
        code,
        kind=TokenKind.SESSION,
        digest=command.digest,
        since_wall=command.wall,
        expires_wall=command.expires_wall,
    )
    return _store(_without(state, code), session)


def revoke_user_token(
    state: Replicated, command: RevokeUserToken
) -> tuple[Replicated, Reply]:
    """Delete one token."""
    token = next((e for e in state.user_tokens if e.digest == command.digest), None)
    if token is None:
        return state, _UNKNOWN
    if command.is_logout:
        return accept(_without(state, token))
    text = f"token {token.id} of user {token.user} revoked"
    event = entry("user-token-revoked", text, command.wall, author=command.author)
    return accept(_without(state, token), event)


def find_token(state: Replicated, digest: str, now_wall: float) -> UserToken | None:
    """Return the unexpired token with this digest, or None."""
    token = next((each for each in state.user_tokens if each.digest == digest), None)
    return token if token is not None and token.expires_wall > now_wall else None


def without_tokens_of(state: Replicated, user: str) -> Replicated:
    """Return the state without the tokens, login codes and sessions of a user."""
    kept = tuple(each for each in state.user_tokens if each.user != user)
    return replace(state, user_tokens=kept)


def _without(state: Replicated, token: UserToken) -> Replicated:
    kept = tuple(each for each in state.user_tokens if each is not token)
    return replace(state, user_tokens=kept)


def _store(state: Replicated, token: UserToken) -> tuple[Replicated, Reply]:
    kept = [e for e in state.user_tokens if e.expires_wall > token.since_wall]
    own = [e for e in kept if e.user == token.user and e.kind is token.kind]
    if len(own) >= TOKENS_PER_USER:
        if token.kind is TokenKind.API:
            return state, _too_many(f"user {token.user}", TOKENS_PER_USER)
        kept.remove(own[0])
    if len(kept) >= TOKENS_MAX:
        return state, _too_many("the cluster", TOKENS_MAX)
    changed = replace(state, user_tokens=(*kept, token))
    if token.kind is not TokenKind.API:
        return accept(changed)
    text = f"token {token.id} created for user {token.user}"
    event = entry("user-token-created", text, token.since_wall, author=token.author)
    return accept(changed, event)


def _too_many(owner: str, limit: int) -> Refused:
    return Refused(
        why=Refusal.CONFLICT,
        text=f"cannot create the token: {owner} already has the maximum of {limit}",
        hint="to find one to revoke: clusterctl user token --list",
    )
