"""API methods that replace the cluster CA: rotation, and conversion of non-voters."""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.api.arguments import known_member
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    RequestRefusedError,
    from_refusal,
    not_finalized,
    not_safe,
    usage_error,
)
from clusterd.api.handlers.cluster import audit
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup
from clusterd.model.activity import may_be_active
from clusterd.model.names import NodeName, history_name
from clusterd.model.remote_placement import placement_refusal
from clusterd.model.user import Role
from clusterd.state.command import RevokeToken
from clusterd.state.enrolment import (
    check_convertible,
)
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated

methods = MethodGroup("Cluster CA")


@methods.request(
    "rotate-keys", Role.ADMIN, args="override?", result="fingerprint users left_out"
)
async def rotate_ca(context: RequestContext) -> Json:
    """Rotate the cluster CA, and revoke all join tokens.

    Returns the fingerprint of the new CA, the users who need a new access file, and the
    remote members that were left out and must join again. Those are the ones that are
    not online and, if `override` lists `remotes`, any that do not respond.
    """
    context.refuse_on_witness("rotate the CA")
    if context.state().remotes:
        _require_voter(context)
    return await _rotate_ca(context)


async def _rotate_ca(context: RequestContext) -> dict[str, Json]:
    await audit(context, "CA rotation")
    is_forced = "remotes" in context.arguments.texts("override")
    rotating = context.backend.rotate_ca(leaves_out_online=is_forced)
    rotation, state = await context.await_change(rotating), context.state()
    if state.format >= FORMAT_2 and state.tokens:
        # A token's secret would still be accepted from a client that ignores the CA.
        author, wall = context.request.author, context.backend.now_wall()
        await context.commit(RevokeToken(author=author, wall=wall))
    return {
        "fingerprint": rotation.fingerprint,
        "users": [each.name for each in state.users],
        "left_out": [str(each) for each in rotation.left_out],
    }


@methods.request(
    "node-convert",
    Role.ADMIN,
    args="nodes override?",
    result="nodes skipped secrets warnings fingerprint users left_out",
)
async def convert(context: RequestContext) -> Json:
    """Convert online non-voters to remote members, then rotate the CA.

    Refused if a resource that is active on one of them may not run on a remote member,
    unless `override` lists `placement`. `secrets` are those that the nodes knew. A node
    that is already a remote member is `skipped`, so the request can be repeated.
    """
    state, arguments = context.state(), context.arguments
    context.require_quorum()
    if state.format < FORMAT_2:
        raise not_finalized()
    members = [known_member(e, state) for e in dict.fromkeys(arguments.texts("nodes"))]
    if not members:
        raise usage_error("`nodes` is missing")
    pending = [each for each in members if not each.is_remote]
    for refusal in filter(None, map(check_convertible, pending)):
        raise from_refusal(refusal)
    context.refuse_on_witness("convert a member")
    _require_voter(context)
    displaced = [
        found for e in pending for found in _displaced_resources(state, e.name)
    ]
    if displaced and "placement" not in arguments.texts("override"):
        text = "; ".join(text for text, _ in displaced)
        hint = displaced[0][1] or "move it to another node"
        raise not_safe(text, f"{hint}; to convert anyway: --override placement")
    for each in pending:
        converting = context.backend.convert(each.name, context.request.author)
        await context.await_change(converting)
    try:
        rotation = await _rotate_ca(context)
    except RequestRefusedError as error:
        text = f"converted, but the old CA key is still valid: {error.fault.text}"
        raise RequestRefusedError(replace(error.fault, text=text)) from error
    return {
        "nodes": [str(each.name) for each in members],
        "skipped": [str(each.name) for each in members if each.is_remote],
        "secrets": [*context.backend.secret_names()],
        "warnings": [text for text, _ in displaced],
        **rotation,
    }


def _displaced_resources(
    state: Replicated, node: NodeName
) -> Iterator[tuple[str, str]]:
    """Yield a text and a hint for each resource that must leave a converted node."""
    configuration, status = state.configuration, state.status
    active = (e for e in status.histories_on(node) if may_be_active(e))
    tops = (configuration.top_of(history_name(each.instance)) for each in active)
    for name in sorted({each.name for each in tops if each is not None}):
        if refusal := placement_refusal(configuration, status, node, name):
            text = (
                f"{name} is active on {node}, but may not run there as a remote member"
            )
            yield text, refusal[1]


def _require_voter(context: RequestContext) -> None:
    node = context.backend.live().node
    if not known_member(node, context.state()).has_vote:
        text = f"{node} is not a voter, so remote members do not connect to it"
        raise not_safe(text, "run the command on a voter")
