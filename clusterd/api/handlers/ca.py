"""API methods that replace the cluster CA: rotation, and conversion of non-voters."""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.api.arguments import Nodes, Texts, known_member
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    RequestRefusedError,
    from_refusal,
    not_finalized,
    not_safe,
)
from clusterd.api.handlers.cluster import audit
from clusterd.api.registry import MethodGroup
from clusterd.api.responses import AuthorityDocument, ConversionDocument
from clusterd.model.activity import may_be_active
from clusterd.model.names import NodeName, history_name
from clusterd.model.remote_placement import placement_refusal
from clusterd.model.user import Role
from clusterd.state.command import ExpireUsers, RevokeToken
from clusterd.state.enrolment import check_convertible
from clusterd.state.formats import FORMAT_2, FORMAT_3
from clusterd.state.replicated import Replicated

methods = MethodGroup("Cluster CA")


@methods.add(
    "rotate-keys", Role.ADMIN, witness_may_not="rotate the CA", has_dry_run=True
)
async def rotate_ca(
    context: RequestContext, *, override: Texts = ()
) -> AuthorityDocument:
    """Rotate the cluster CA, and revoke all join tokens.

    Returns the fingerprint of the new CA, the users who need a new access file, and the
    remote members that were left out and must join again. Those are the ones that are
    not online and, if `override` lists `remotes`, any that do not respond.
    """
    if context.state().remotes:
        _require_voter(context)
    await audit(context, "CA rotation")
    issued = tuple(each.fingerprint for each in context.state().users)
    rotating = context.backend.rotate_ca(leaves_out_online="remotes" in override)
    rotation, state = await context.await_change(rotating), context.state()
    author, wall = context.request.author, context.backend.now_wall()
    if state.format >= FORMAT_2 and state.tokens:
        # A token's secret would still be accepted from a client that ignores the CA.
        await context.commit(RevokeToken(author=author, wall=wall))
    if state.format >= FORMAT_3 and issued:
        await context.commit(ExpireUsers(fingerprints=issued, wall=wall))
    return {
        "fingerprint": rotation.fingerprint,
        "users": [each.name for each in state.users],
        "left_out": [str(each) for each in rotation.left_out],
    }


@methods.add(
    "node-convert", Role.ADMIN, witness_may_not="convert a member", has_dry_run=True
)
async def convert(
    context: RequestContext, *, nodes: Nodes, override: Texts = ()
) -> ConversionDocument:
    """Convert online non-voters to remote members, then rotate the CA.

    Refused if a resource that is active on one of them may not run on a remote member,
    unless `override` lists `placement`. `secrets` are those that the nodes knew. A node
    that is already a remote member is `skipped`, so the request can be repeated.
    """
    state = context.state()
    context.require_quorum()
    if state.format < FORMAT_2:
        raise not_finalized()
    members = [known_member(each, state) for each in nodes]
    pending = [each for each in members if not each.is_remote]
    for refusal in filter(None, map(check_convertible, pending)):
        raise from_refusal(refusal)
    _require_voter(context)
    displaced = [
        found for e in pending for found in _displaced_resources(state, e.name)
    ]
    if displaced and "placement" not in override:
        text = "; ".join(text for text, _ in displaced)
        hint = displaced[0][1] or "move it to another node"
        raise not_safe(text, f"{hint}; to convert anyway: --override placement")
    for each in pending:
        converting = context.backend.convert(each.name, context.request.author)
        await context.await_change(converting)
    try:
        rotation = await rotate_ca(context, override=override)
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
