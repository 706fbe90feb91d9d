"""Runs of agents outside the log: who asked gets the answer, and nobody else."""

import asyncio

import pytest

from clusterd.daemon.agent_calls import PREFIX, AgentCalls
from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent
from clusterd.executor.inputs import AgentExited
from clusterd.model.names import InstanceName

ORDER = RunAgent(
    run="",
    agent="fence:fence_x",
    action="off",
    instance=InstanceName("x"),
    environment={},
    timeout=5.0,
)


class Told:
    """What the runner was told."""

    def __init__(self) -> None:
        self.effects: list[RunAgent | CollectedAgent | KillAgent] = []
        self.errands = AgentCalls("nonce", self.effects.append)


def test_runs_of_the_executor_are_left_to_it() -> None:
    """The same runner carries both; only the id tells whose run it was."""
    recorded = Told()

    assert not recorded.errands.handle_exit(AgentExited(run="2.14", status=0))
    assert recorded.effects == []


def test_an_answer_nobody_waits_for_is_collected() -> None:
    """A run of an earlier daemon: the runner shall forget it."""
    recorded = Told()

    assert recorded.errands.handle_exit(AgentExited(run=f"{PREFIX}earlier/1", status=0))
    assert recorded.effects == [CollectedAgent(run=f"{PREFIX}earlier/1")]


def test_who_gives_up_has_the_agent_killed() -> None:
    """A fencing that succeeded otherwise needs no second switch."""
    recorded = Told()

    async def story() -> None:
        async with asyncio.timeout(0.01):
            await recorded.errands.run(ORDER)

    with pytest.raises(TimeoutError):
        asyncio.run(story())

    run, kill = recorded.effects
    assert isinstance(run, RunAgent)
    assert kill == KillAgent(run=run.run)
