"""API methods for the credentials of the web process: tokens, login links, sessions."""

import secrets
from typing import Literal

from clusterd.api.authorization import token_digest
from clusterd.api.change import Author, Change
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    forbidden,
    not_finalized,
    request_error,
    unauthenticated,
    usage_error,
)
from clusterd.api.protocol import Exit
from clusterd.api.registry import MethodGroup, Web
from clusterd.api.responses import NewUserTokenDocument, UserTokenDocument
from clusterd.model.user import Role, TokenKind, TokenScope, User, UserToken
from clusterd.state.command import AddUserToken, RedeemLoginCode, RevokeUserToken
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.state.user_tokens import find_token

methods = MethodGroup("User tokens")

TOKEN_SECONDS = 90 * 86_400.0
CODE_SECONDS = 60.0
CODE_SECONDS_MAX = 3600.0
SESSION_SECONDS = 12 * 3600.0
SECRET_PREFIX = "cdt_"  # noqa: S105  # Lets scanners and `report` recognize a token.
_ISSUE = "create a user token"


@methods.add("user-token", Role.ADMIN, witness_may_not=_ISSUE, has_dry_run=True)
async def create_token(
    context: RequestContext,
    *,
    name: str,
    only: str | None = None,
    valid_for: float | None = None,
) -> NewUserTokenDocument:
    """Create a token with which a program acts as user `name` over HTTP.

    It is valid for 90 days by default, and never longer than the user's certificate.
    With `only` set to `load-balancers`, it is accepted only for load balancers.
    """
    user = _find_user(context.state(), name)
    if user is None:
        hint = f"clusterctl user create {name} --role ROLE"
        raise request_error("E-UNKNOWN-USER", f'no user "{name}"', hint, Exit.NOT_FOUND)
    if only not in (None, TokenScope.LOAD_BALANCERS.value):
        raise usage_error("`only` must be load-balancers")
    scope = TokenScope(only) if only else TokenScope.ALL
    seconds = _validity(valid_for, TOKEN_SECONDS)
    return await _issue(context, TokenKind.API, name, user.role, user, seconds, scope)


@methods.add("user-tokens", Role.ADMIN)
async def list_tokens(
    context: RequestContext, *, name: str | None = None
) -> dict[Literal["tokens"], list[UserTokenDocument]]:
    """List the unexpired tokens, login links and sessions, without their secrets."""
    now = context.backend.now_wall()
    return {
        "tokens": [
            _token_document(each)
            for each in context.state().user_tokens
            if each.expires_wall > now and name in (None, each.user)
        ]
    }


@methods.add("user-token-revoke", Role.ADMIN, has_dry_run=True)
def revoke_token(state: Replicated, by: Author, *, id_: str) -> Change:
    """Revoke a token, login link or session on every node."""
    token = next((each for each in state.user_tokens if each.id == id_), None)
    if token is None:
        text, hint = "no user token has this ID", "clusterctl user token --list"
        raise request_error("E-TOKEN", text, hint, Exit.NOT_FOUND)
    command = RevokeUserToken(digest=token.digest, author=by.name, wall=by.wall)
    summary = f"token {id_} of user {token.user} is revoked"
    return Change(commands=(command,), summary=(summary,))


@methods.add(
    "login-code", Role.READ, witness_may_not=_ISSUE, is_audited=True, has_dry_run=True
)
async def create_login_code(
    context: RequestContext, *, role: Role | None = None, valid_for: float | None = None
) -> NewUserTokenDocument:
    """Create a code with which one browser can log in as the caller.

    It is valid for 60 seconds by default. `role` can lower the session's role.
    """
    caller = context.caller
    role = role or caller.role
    if not caller.role.includes(role):
        raise forbidden(
            f"permission denied: user {caller.name} has role `{caller.role.value}` and"
            f" cannot log in with role `{role.value}`"
        )
    seconds = _validity(valid_for, CODE_SECONDS)
    if seconds > CODE_SECONDS_MAX:
        raise usage_error("a login link can be valid for at most one hour")
    user = _find_user(context.state(), caller.name)
    if caller.name and user is None:
        raise forbidden(f"user {caller.name} was removed")
    name = context.request.author or "root"
    return await _issue(context, TokenKind.LOGIN, name, role, user, seconds)


@methods.add("login", Role.READ, web=Web.PROCESS, is_audited=True)
async def log_in(context: RequestContext, *, code: str) -> NewUserTokenDocument:
    """Exchange a login code for the token of a session, which lasts 12 hours."""
    state, now = context.state(), context.backend.now_wall()
    link = find_token(state, token_digest(code), now)
    if link is None or link.kind is not TokenKind.LOGIN:  # Write nothing to the log.
        raise unauthenticated("the login link is unknown, used or expired")
    _refuse_request_id(context)
    expires = now + SESSION_SECONDS
    user = _find_user(state, link.user)
    # A local administrator may share the name of an expired user.
    if user is not None and user.expires_wall >= link.expires_wall:
        expires = min(expires, user.expires_wall)
    secret = _new_secret()
    digest = token_digest(secret)
    await context.commit(
        RedeemLoginCode(
            code_digest=link.digest, digest=digest, wall=now, expires_wall=expires
        )
    )
    return _issued(context, secret)


@methods.add("logout", Role.READ, web=Web.LOAD_BALANCERS, is_audited=True)
async def log_out(context: RequestContext) -> dict[Literal["revoked"], bool]:
    """Revoke the session that sends this request; any other token stays valid."""
    token = context.caller.token
    if token is None or token.kind is not TokenKind.SESSION:
        return {"revoked": False}
    await context.commit(RevokeUserToken(digest=token.digest, is_logout=True))
    return {"revoked": True}


async def _issue(
    context: RequestContext,
    kind: TokenKind,
    name: str,
    role: Role,
    user: User | None,
    seconds: float,
    scope: TokenScope = TokenScope.ALL,
) -> NewUserTokenDocument:
    """Commit a new token; `user` is None for an administrator of the local socket."""
    if context.state().format < FORMAT_2:
        raise not_finalized()
    _refuse_request_id(context)
    now, secret = context.backend.now_wall(), _new_secret()
    expires = now + seconds if user is None else min(now + seconds, user.expires_wall)
    if expires <= now:
        hint = f"clusterctl user create {name} --role {role.value}"
        raise forbidden(f"the credentials of user {name} have expired", hint)
    token = UserToken(
        digest=token_digest(secret),
        kind=kind,
        user=name,
        role=role,
        scope=scope,
        author=context.request.author,
        since_wall=now,
        expires_wall=expires,
    )
    fingerprint = "" if user is None else user.fingerprint
    await context.commit(AddUserToken(token=token, fingerprint=fingerprint))
    return _issued(context, secret)


def _refuse_request_id(context: RequestContext) -> None:
    """All users share request IDs, so role `read` could also use up another's."""
    if context.request_id:
        raise usage_error("a token is shown only once, so `request_id` cannot be used")


def _issued(context: RequestContext, secret: str) -> NewUserTokenDocument:
    digest = token_digest(secret)
    token = next((e for e in context.state().user_tokens if e.digest == digest), None)
    if token is None:
        raise request_error("E-TOKEN", "the new token was revoked immediately")
    return {"token": secret, **_token_document(token)}


def _new_secret() -> str:
    return SECRET_PREFIX + secrets.token_hex(32)


def _validity(seconds: float | None, default: float) -> float:
    if seconds is not None and not seconds > 0:
        raise usage_error("`valid_for` must be a positive number of seconds")
    return seconds or default


def _find_user(state: Replicated, name: str) -> User | None:
    return next((each for each in state.users if each.name == name), None)


def _token_document(token: UserToken) -> UserTokenDocument:
    return {
        "id": token.id,
        "user": token.user,
        "role": token.role.value,
        "type": token.kind.value,
        "only": None if token.scope is TokenScope.ALL else token.scope.value,
        "author": token.author,
        "since_wall": token.since_wall,
        "expires_wall": token.expires_wall,
    }
