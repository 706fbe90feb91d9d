"""API methods that create, list and revoke join tokens."""

from typing import Literal

from clusterd.api.arguments import Texts
from clusterd.api.backend import TokenOptions
from clusterd.api.change import Author, Change
from clusterd.api.context import RequestContext
from clusterd.api.errors import not_finalized, request_error, usage_error
from clusterd.api.registry import MethodGroup
from clusterd.api.responses import ListedTokenDocument, TokenDocument
from clusterd.model.membership import MemberKind
from clusterd.model.names import is_valid_name
from clusterd.model.user import Role
from clusterd.state.command import RevokeToken
from clusterd.state.enrolment import TOKEN_ID_LENGTH, token_id, uses_left
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated

methods = MethodGroup("Join tokens")

TOKEN_SECONDS = 3600.0
TOKEN_SECONDS_MAX = 7 * 86_400.0
TOKEN_USES_MAX = 10_000
LABELS_MAX = 16
LABEL_VALUE_MAX = 255


@methods.add(
    "cluster-token", Role.ADMIN, witness_may_not="create a join token", has_dry_run=True
)
async def create_token(
    context: RequestContext,
    *,
    valid_for: float = 0.0,
    kind: MemberKind = MemberKind.FULL,
    uses: int = 1,
    labels: Texts = (),
) -> TokenDocument:
    """Create a join token, by default for one node and valid for one hour.

    `kind` is `full` (the default), `witness` or `remote`. A token for remote members
    can enrol `uses` nodes, and gives them `labels`, a list of `NAME=VALUE`.
    """
    state = context.state()
    context.require_quorum()
    valid_for = valid_for or TOKEN_SECONDS
    if not 0 < valid_for <= TOKEN_SECONDS_MAX:
        raise usage_error("a join token can be valid for at most 7 days")
    pairs = _parse_labels(labels)
    if not 0 < uses <= TOKEN_USES_MAX:
        raise usage_error(f"a join token can enrol 1 to {TOKEN_USES_MAX} nodes")
    if kind is not MemberKind.REMOTE and (labels or uses != 1):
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
        uses=uses,
        labels=pairs,
    )
    result = await context.await_change(context.backend.issue_token(options))
    return {
        "token": result.text,
        "expires_wall": result.expires_wall,
        "id": result.digest[:TOKEN_ID_LENGTH],
    }


def _parse_labels(texts: Texts) -> tuple[tuple[str, str], ...]:
    labels: dict[str, str] = {}
    for text in texts:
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


@methods.add("cluster-tokens", Role.ADMIN)
async def list_tokens(
    context: RequestContext,
) -> dict[Literal["tokens"], list[ListedTokenDocument]]:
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


@methods.add("cluster-token-revoke", Role.ADMIN, has_dry_run=True)
def revoke_token(state: Replicated, by: Author, *, id_: str) -> Change:
    """Revoke a join token; the nodes that have joined with it remain members."""
    token = next((each for each in state.tokens if token_id(each) == id_), None)
    if token is None:
        text, hint = "no join token has this ID", "clusterctl cluster token --list"
        raise request_error("E-TOKEN", text, hint)
    if state.format < FORMAT_2:
        raise not_finalized()
    command = RevokeToken(digest=token.digest, author=by.name, wall=by.wall)
    return Change(commands=(command,), summary=(f"join token {id_} is revoked",))
