"""API methods that create, list and revoke join tokens."""

from clusterd.api.arguments import Arguments
from clusterd.api.backend import (
    TokenOptions,
)
from clusterd.api.change import Change
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    not_finalized,
    request_error,
    usage_error,
)
from clusterd.api.protocol import Json, Request
from clusterd.api.registry import MethodGroup
from clusterd.model.membership import MemberKind
from clusterd.model.names import is_valid_name
from clusterd.model.user import Role
from clusterd.state.command import RevokeToken
from clusterd.state.enrolment import (
    TOKEN_ID_LENGTH,
    token_id,
    uses_left,
)
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated

methods = MethodGroup("Join tokens")

TOKEN_SECONDS = 3600.0
TOKEN_SECONDS_MAX = 7 * 86_400.0
TOKEN_USES_MAX = 10_000
LABELS_MAX = 16
LABEL_VALUE_MAX = 255


@methods.request(
    "cluster-token",
    Role.ADMIN,
    args="valid_for? kind? uses? labels?",
    result="token expires_wall id",
)
async def create_token(context: RequestContext) -> Json:
    """Create a join token, by default for one node and valid for one hour.

    `kind` is `full` (the default), `witness` or `remote`. A token for remote members
    can enrol `uses` nodes, and gives them `labels`, a list of `NAME=VALUE`.
    """
    state, arguments = context.state(), context.arguments
    context.require_quorum()
    context.refuse_on_witness("create a join token")
    valid_for = arguments.number("valid_for") or TOKEN_SECONDS
    if not 0 < valid_for <= TOKEN_SECONDS_MAX:
        raise usage_error("a join token can be valid for at most 7 days")
    try:
        kind = MemberKind(arguments.optional_text("kind") or "full")
    except ValueError:
        raise usage_error("`kind` must be full, witness or remote") from None
    uses, labels = arguments.integer("uses"), _parse_labels(arguments)
    if uses is not None and not 0 < uses <= TOKEN_USES_MAX:
        raise usage_error(f"a join token can enrol 1 to {TOKEN_USES_MAX} nodes")
    if kind is not MemberKind.REMOTE and (labels or uses not in (None, 1)):
        raise usage_error(
            "only a token for remote members can have labels or several uses",
            "clusterctl cluster token --remote",
        )
    if kind is not MemberKind.FULL and state.format < FORMAT_2:
        raise not_finalized()
    options = TokenOptions(
        valid_for=valid_for,
        author=context.request.author,
        kind=kind,
        uses=uses or 1,
        labels=labels,
    )
    result = await context.await_change(context.backend.issue_token(options))
    return {
        "token": result.text,
        "expires_wall": result.expires_wall,
        "id": result.digest[:TOKEN_ID_LENGTH],
    }


def _parse_labels(arguments: Arguments) -> tuple[tuple[str, str], ...]:
    labels: dict[str, str] = {}
    for text in arguments.texts("labels"):
        name, _, value = text.partition("=")
        is_value = 0 < len(value) <= LABEL_VALUE_MAX and value.isprintable()
        if not is_valid_name(name) or not is_value:
            raise usage_error(
                f'invalid label "{text[:LABEL_VALUE_MAX]}"',
                f"use NAME=VALUE, with a value of at most {LABEL_VALUE_MAX} characters",
            )
        if name in labels:
            raise usage_error(f"label {name} is given twice")
        labels[name] = value
    if len(labels) > LABELS_MAX:
        raise usage_error(f"a join token can have at most {LABELS_MAX} labels")
    return tuple(labels.items())


@methods.request("cluster-tokens", Role.ADMIN, result="tokens")
async def list_tokens(context: RequestContext) -> Json:
    """List the join tokens that have not expired, without their secrets."""
    now = context.backend.now_wall()
    return {
        "tokens": [
            {
                "id": token_id(each),
                "kind": each.kind.value,
                "uses": each.uses,
                "uses_left": uses_left(each),
                "labels": dict(each.labels),
                "author": each.author,
                "expires_wall": each.expires_wall,
            }
            for each in context.state().tokens
            if each.expires_wall >= now
        ]
    }


@methods.change("cluster-token-revoke", Role.ADMIN, args="id")
def revoke_token(request: Request, state: Replicated, now_wall: float) -> Change:
    """Revoke a join token; the nodes that have joined with it remain members."""
    wanted = Arguments(request.args).text("id")
    token = next((each for each in state.tokens if token_id(each) == wanted), None)
    if token is None:
        text, hint = "no join token has this ID", "clusterctl cluster token --list"
        raise request_error("E-TOKEN", text, hint)
    if state.format < FORMAT_2:
        raise not_finalized()
    command = RevokeToken(digest=token.digest, author=request.author, wall=now_wall)
    return Change(commands=(command,), summary=(f"join token {wanted} is revoked",))
