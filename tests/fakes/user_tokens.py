"""Give a FakeBackend user tokens."""

import secrets

from clusterd.api.authorization import token_digest
from clusterd.host.clock import wall_time
from clusterd.model.user import Role, TokenKind, TokenScope, UserToken
from clusterd.state.command import AddUserToken
from clusterd.state.reply import Accepted
from tests.fakes.backend import FakeBackend


def add_token(
    backend: FakeBackend,
    role: Role,
    *,
    scope: TokenScope = TokenScope.ALL,
    valid_for: float = 3600.0,
    kind: TokenKind = TokenKind.API,
    user: str = "",
) -> str:
    """Commit a token and return it. A negative `valid_for` makes it expired."""
    secret = secrets.token_hex(32)
    clocks = (backend.wall, wall_time())  # The web process uses the real one.
    token = UserToken(
        digest=token_digest(secret),
        kind=kind,
        user=user or f"{role.value}-user",
        role=role,
        scope=scope,
        expires_wall=(max(clocks) if valid_for > 0 else min(clocks)) + valid_for,
    )
    assert isinstance(backend.commit(AddUserToken(token=token)), Accepted)
    return secret
