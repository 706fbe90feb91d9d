"""Drive a CA rotation through its stages on all members; see `certificates`."""

from collections.abc import Mapping
from dataclasses import replace

from clusterd.api.backend import Rotation
from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.host.clock import wall_time
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.net import tls
from clusterd.state.enrolment import may_hold_ca_key
from clusterd.wire.peer_calls import ROTATE_CA, Callers, Exchange, PeerCall, Stage

_CONCURRENT_REQUESTS = 32
"""Each remote member asks for a signature, and this node must keep its heartbeats."""
_ERRORS_SHOWN = 5
_ON_FULL_MEMBERS = replace(ROTATE_CA, on_remote=Callers.NOBODY)
"""The CA key must not reach a member that is converted during the rotation."""


class CaRotation:
    """One rotation, run by the node that received the command.

    Every member with a log must complete each stage. A remote member that is not online
    is left out; with `leaves_out_online`, so is any other one that fails a stage.
    """

    def __init__(
        self, engine: Engine, local: CertificateManager, *, leaves_out_online: bool
    ) -> None:
        self._engine = engine
        self._local = local
        self._leaves_out_online = leaves_out_online
        self._authority = tls.create_ca(engine.identity.cluster, wall_time())
        self._remotes = {each.name for each in engine.state().remotes}
        """The remote members that have completed every stage so far."""

    async def run(self) -> Rotation:
        """Run all stages. Raises RequestRefusedError."""
        engine = self._engine
        absent = [
            e for e in sorted(self._remotes) if not engine.remotes.is_connected(e)
        ]
        cause = f"it is not connected to {engine.identity.name}"
        self._leave_out(Stage.BELIEVE, dict.fromkeys(absent, cause))
        await self._run_on_members(Stage.BELIEVE)
        await self._run_on_remotes(Stage.BELIEVE)
        await self._run_on_members(Stage.SHOW)
        await self._run_on_remotes(Stage.SHOW)
        await self._run_on_members(Stage.MEET)
        # Remote members reconnect when the voters close their old streams.
        await self._run_on_remotes(Stage.FORGET)
        await self._run_on_members(Stage.FORGET)
        names = (each.name for each in engine.state().remotes)
        return Rotation(
            fingerprint=tls.fingerprint(self._authority.certificate),
            left_out=tuple(each for each in names if each not in self._remotes),
        )

    def _exchange(self, stage: Stage) -> Exchange:
        certificate = self._authority.certificate.decode()
        return Exchange(stage=stage, certificate=certificate, key="")

    async def _run_on_members(self, stage: Stage) -> None:
        engine, plain = self._engine, self._exchange(stage)
        state, peers = engine.state(), engine.peers()
        key = self._authority.key.decode() if stage is Stage.SHOW else ""
        with_key = replace(plain, key=key)

        holders = [each.name for each in peers if may_hold_ca_key(each, state)]
        errors = await self._request(_ON_FULL_MEMBERS, holders, with_key)
        own = engine.identity.name
        if refusal := await self._local.run_stage(own, with_key):
            errors = {own: refusal, **errors}
        # Witnesses come last: this node signs their certificates with the new key.
        witnesses = [each.name for each in peers if each.name not in holders]
        errors |= await self._request(_ON_FULL_MEMBERS, witnesses, plain)
        if errors:
            hint = (
                "retry when all members respond; to remove a dead member: clusterctl"
                " node remove NAME"
            )
            raise _rotation_error(stage, errors, hint)

    async def _run_on_remotes(self, stage: Stage) -> None:
        nodes, exchange = sorted(self._remotes), self._exchange(stage)
        self._leave_out(stage, await self._request(ROTATE_CA, nodes, exchange))

    async def _request(
        self, call: PeerCall[Exchange, None], nodes: list[NodeName], exchange: Exchange
    ) -> dict[NodeName, str]:
        """Run one stage on these nodes; return the error of each one that failed."""
        requests, calls = dict.fromkeys(nodes, exchange), self._engine.calls
        return (await calls.gather(call, requests, _CONCURRENT_REQUESTS)).failures

    def _leave_out(self, stage: Stage, errors: Mapping[NodeName, str]) -> None:
        """Continue without these remote members, unless that cuts off an online one."""
        state = self._engine.state()
        online = {
            node: error
            for node, error in errors.items()
            if (member := state.member(node)) and member.state is MemberState.ONLINE
        }
        if online and not self._leaves_out_online:
            hint = (
                "retry on a voter, or disconnect these remote members: clusterctl"
                " cluster key rotate --override remotes"
            )
            raise _rotation_error(stage, online, hint)
        self._remotes -= errors.keys()


def _rotation_error(
    stage: Stage, errors: Mapping[NodeName, str], hint: str
) -> RequestRefusedError:
    is_harmless = stage is Stage.BELIEVE
    state = "the old CA remains in use" if is_harmless else "both CAs remain trusted"
    shown = [f"{node}: {error}" for node, error in errors.items()][:_ERRORS_SHOWN]
    if len(errors) > len(shown):
        shown.append(f"and {len(errors) - len(shown)} more")
    text = f"CA rotation incomplete, {state}: {'; '.join(shown)}"
    return request_error("E-KEYS", text, hint)
