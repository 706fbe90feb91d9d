"""Handle join requests: check the token, add the member and sign its certificate."""

import asyncio
import contextlib
from pathlib import Path

from clusterd.daemon.engine.full import Engine
from clusterd.daemon.membership.certificates import sign_for
from clusterd.host.clock import steady_time, wall_time
from clusterd.model.membership import MemberState
from clusterd.model.names import NAME_RULE, NodeName, is_valid_name
from clusterd.net import tls
from clusterd.net.addresses import links_of
from clusterd.net.certificate_files import has_ca_key, load_ca, load_credentials
from clusterd.net.errors import CertificateError
from clusterd.net.token import secret_digest
from clusterd.state.command import AddMember
from clusterd.state.enrolment import add_member, may_hold_ca_key
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refused
from clusterd.wire.join import (
    JoinRefused,
    JoinReply,
    JoinRequest,
    JoinResponse,
    MemberAddress,
)

TOKEN_WAIT = 0.5
"""Seconds to wait for an unknown token: another member may have just issued it."""


class JoinHandler:
    """Handles the join requests that reach this member."""

    def __init__(self, engine: Engine, keys: Path) -> None:
        """`keys` is the directory of the CA that signs new certificates."""
        self._engine = engine
        self._keys = keys

    async def on_join(self, request: JoinRequest) -> JoinResponse:
        """Add the member or return the reason for refusing. Safe to retry."""
        if self._engine.machine.facts(steady_time()).leader is None:
            # A proposal now could commit after the joining node has given up.
            name = self._engine.identity.name
            return JoinRefused(
                reason=f"{name} has no quorum and cannot admit a new member",
                hint=f"check `clusterctl status` on {name}; the token remains valid",
            )
        digest = secret_digest(request.secret)
        await self._wait_for_token(digest)
        now = wall_time()
        # Check before proposing, so that invalid tokens cause no log writes.
        if reason := token_refusal(self._engine.state(), digest, request.node, now):
            hint = "create a new token on a member: clusterctl cluster token"
            return JoinRefused(reason=reason, hint=hint)
        try:
            return await self._add_member(request, digest, now)
        except CertificateError as error:
            return JoinRefused(reason=error.text, hint=error.hint)

    async def _add_member(
        self, request: JoinRequest, digest: str, now: float
    ) -> JoinResponse:
        engine, state = self._engine, self._engine.state()
        if not has_ca_key(self._keys):
            return JoinRefused(
                reason=f"{engine.identity.name} has no CA key and cannot admit a"
                " member",
                hint="create a new token on another member: clusterctl cluster token",
            )
        key_digest = tls.requested_key_digest(request.request)
        is_finalized = state.format >= FORMAT_2
        if not is_valid_name(request.node):
            return JoinRefused(reason="the node name is invalid", hint=NAME_RULE)
        if request.raft_id and not is_finalized:
            return JoinRefused(reason="this cluster has no remote members")
        command = AddMember(
            token_digest=digest,
            node=request.node,
            address=request.address,
            version=request.version,
            is_witness=request.is_witness,
            wall=now,
            key_digest=key_digest if is_finalized else "",
            raft_id=request.raft_id,
        )
        _, reply = add_member(state, command)  # A refusal needs no log write.
        if not isinstance(reply, Refused):
            reply = await engine.propose(command)
        if isinstance(reply, Refused):
            return JoinRefused(reason=reply.text, hint=reply.hint)
        state = engine.state()
        member = state.member(request.node)
        if member is None or member.raft_id != reply.detail:
            return JoinRefused(
                reason=f"{request.node} was removed while it was joining"
            )
        authority = load_ca(self._keys)
        if may_hold_ca_key(member, state):
            key, links = authority.key, links_of(request.address)
            signed = tls.issue_certificate(
                authority, request.request, member.name, links, now
            )
        else:
            key, signed = b"", sign_for(member, request.request, authority)
        return JoinReply(
            cluster=engine.identity.cluster,
            timing=engine.machine.settings.timing.name,
            raft_id=member.raft_id,
            certificate=signed,
            authority_certificate=load_credentials(self._keys).trusted_cas,
            authority_key=key,
            members=tuple(
                MemberAddress(node=m.name, raft_id=m.raft_id, address=m.address)
                for m in state.full_members
                if m.has_vote or not member.is_remote
            ),
        )

    async def _wait_for_token(self, digest: str) -> None:
        engine = self._engine
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(TOKEN_WAIT):
                while all(each.digest != digest for each in engine.state().tokens):
                    await engine.runtime.changed(engine.state().index)


def token_refusal(state: Replicated, digest: str, node: NodeName, now: float) -> str:
    """Return why the token with this digest does not admit `node`, or "".

    A used token can only retry a join whose response was lost. It does not readmit a
    removed node, and does not hand out the identity of a member that has run.
    """
    token = next((each for each in state.tokens if each.digest == digest), None)
    if token is None or token.expires_wall < now:
        return "this join token is unknown or has expired"
    member = state.member(node)
    is_retry = member is not None and member.state is MemberState.PENDING
    if token.used_by and not (token.used_by == node and is_retry):
        return f"this join token was used by {token.used_by}"
    return ""
