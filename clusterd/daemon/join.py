"""Handle join requests: check the token, add the member and sign its certificate."""

import asyncio
import contextlib
from pathlib import Path

from clusterd.daemon.engine import Engine
from clusterd.host.clock import boot_time, wall_time
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.net import tls
from clusterd.net.addresses import links_of
from clusterd.net.certificate_files import load_ca, load_credentials
from clusterd.net.token import secret_digest
from clusterd.state.command import AddMember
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
        if self._engine.machine.facts(boot_time()).leader is None:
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
        reply = await self._engine.propose(
            AddMember(
                token_digest=digest,
                node=request.node,
                address=request.address,
                version=request.version,
                is_witness=request.is_witness,
                wall=now,
            )
        )
        if isinstance(reply, Refused):
            return JoinRefused(reason=reply.text, hint=reply.hint)
        authority = load_ca(self._keys)
        certificate = tls.issue_certificate(
            authority, request.request, request.node, links_of(request.address), now
        )
        members = self._engine.state().members
        return JoinReply(
            cluster=self._engine.identity.cluster,
            timing=self._engine.identity.timing,
            raft_id=reply.detail,
            certificate=certificate,
            authority_certificate=load_credentials(self._keys).trusted_cas,
            authority_key=authority.key,
            members=tuple(
                MemberAddress(node=m.name, raft_id=m.raft_id, address=m.address)
                for m in members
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
