"""Run fence agents on this node or a peer, as requested by the coordinator (the DC).

Agent options may contain passwords. They are sent over TLS (the `Ask` RPC), passed on
standard input, and masked in the agent's output.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping

from clusterd.agent_calls import fence
from clusterd.daemon.engine.agent_calls import AgentCalls
from clusterd.daemon.peers.dispatch import PeerDispatcher
from clusterd.executor.effects import RunAgent
from clusterd.executor.inputs import AgentExited
from clusterd.fencing.agent_input import InstructionError, encode
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.traits import AgentTraits, traits_of
from clusterd.model.agent import AgentMetadata, AgentName, Standard
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.secrets import SecretMasker, secret_with_parts
from clusterd.node.effects import CallFenceAgent, DescribeFenceAgents, KillFenceAgent
from clusterd.node.inputs import FenceAgentAnswered, FenceAgentsDescribed, Input
from clusterd.wire.peer_calls import FENCE, GRACE, fence_answer


class FenceCalls:
    """Performs the fencing effects of the node machine."""

    def __init__(
        self,
        node: NodeName,
        peers: PeerDispatcher,
        agent_calls: AgentCalls,
        describe: Callable[[Iterable[AgentName]], Awaitable[Iterable[AgentMetadata]]],
        feed: Callable[[Input], None],
    ) -> None:
        """`describe` returns the metadata of the usable agents among its input."""
        self._node = node
        self._peers = peers
        self._agent_calls = agent_calls
        self._describe = describe
        self._feed = feed
        self.traits: Mapping[AgentName, AgentTraits] = {}
        """The capabilities of the configured agents, from their metadata."""
        self._calls: dict[str, asyncio.Task[None]] = {}

    def perform(
        self, effect: CallFenceAgent | KillFenceAgent | DescribeFenceAgents
    ) -> None:
        """Start one effect; its result is fed to the node machine later."""
        match effect:
            case CallFenceAgent(run=run):
                self._spawn(run, self._call_and_report(effect))
            case KillFenceAgent(run=run):
                if run in self._calls:
                    self._calls[run].cancel()  # gRPC propagates the cancellation.
            case DescribeFenceAgents(agents=agents):
                self._spawn("describe", self._load_traits(agents))

    def close(self) -> None:
        """Cancel all calls in progress."""
        for task in self._calls.values():
            task.cancel()

    def _spawn(self, name: str, work: Awaitable[None]) -> None:
        task = asyncio.ensure_future(work)
        self._calls[name] = task
        task.add_done_callback(lambda done: self._remove_task(name, done))

    def _remove_task(self, name: str, done: asyncio.Task[None]) -> None:
        if self._calls.get(name) is done:
            del self._calls[name]

    async def _call_and_report(self, call: CallFenceAgent) -> None:
        result = await self._peers.call(FENCE, call.node, call)
        self._feed(FenceAgentAnswered(run=call.run, answer=fence_answer(call, result)))

    async def run_agent(self, call: CallFenceAgent) -> Answer:
        """Run an agent on this node, and wait for it."""
        instruction = call.instruction
        try:
            lines = encode(instruction)
        except InstructionError as error:
            return Answer(error=str(error))
        request = RunAgent(
            run="",
            agent=str(AgentName(Standard.FENCE.value, "", instruction.agent)),
            action=instruction.action.value,
            instance=InstanceName(f"fencing-by-{call.device}"),
            environment=fence.ENVIRONMENT,
            timeout=call.timeout,
            stdin=lines.decode(),
        )
        try:
            async with asyncio.timeout(call.timeout + GRACE):
                exited = await self._agent_calls.run(request)
        except TimeoutError:
            return Answer(
                error=f"the process that runs fence agents on {self._node} did not"
                " respond",
                timed_out=True,
            )
        return _redacted_result(exited, instruction.secrets())

    async def _load_traits(self, agents: frozenset[AgentName]) -> None:
        described = await self._describe(agents)
        self.traits = {each.name: traits_of(each) for each in described}
        self._feed(FenceAgentsDescribed(traits=self.traits))


def _redacted_result(exited: AgentExited, secrets: Iterable[str]) -> Answer:
    masker = SecretMasker(part for each in secrets for part in secret_with_parts(each))
    return Answer(
        status=exited.status,
        timed_out=exited.timed_out,
        error=exited.error if exited.errno is not None else "",
        stdout=masker.mask(exited.stdout),
        stderr=masker.mask(exited.stderr),
        duration=exited.duration,
    )
