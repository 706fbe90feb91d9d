"""Ad hoc agent calls: result routing and cancellation."""

import asyncio
from dataclasses import replace

import pytest

from clusterd.daemon.engine import agent_calls
from clusterd.daemon.engine.agent_calls import PREFIX, AgentCalls
from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent
from clusterd.executor.inputs import AgentExited, RunnerAttached
from clusterd.model.names import InstanceName

REQUEST = RunAgent(
    run="",
    agent="fence:fence_x",
    action="off",
    instance=InstanceName("x"),
    environment={},
    timeout=5.0,
)


class Recorder:
    """Records the effects sent to the runner."""

    def __init__(self) -> None:
        self.effects: list[RunAgent | CollectedAgent | KillAgent] = []
        self.calls = AgentCalls("nonce", self.effects.append)


def test_executor_runs_are_not_consumed() -> None:
    recorded = Recorder()

    assert not recorded.calls.handle_exit(AgentExited(run="2.14", status=0))
    assert recorded.effects == []


def test_result_of_an_earlier_daemon_is_collected() -> None:
    recorded = Recorder()

    assert recorded.calls.handle_exit(AgentExited(run=f"{PREFIX}earlier/1", status=0))
    assert recorded.effects == [CollectedAgent(run=f"{PREFIX}earlier/1")]


def test_cancelled_call_kills_the_agent() -> None:
    recorded = Recorder()

    async def call() -> None:
        async with asyncio.timeout(0.01):
            await recorded.calls.run(REQUEST)

    with pytest.raises(TimeoutError):
        asyncio.run(call())

    run, kill = recorded.effects
    assert isinstance(run, RunAgent)
    assert kill == KillAgent(run=run.run)


def test_call_without_a_result_times_out_and_must_not_start_later(monkeypatch) -> None:
    monkeypatch.setattr(agent_calls, "RUNNER_GRACE", 0.0)
    recorded = Recorder()

    exited = asyncio.run(recorded.calls.run(replace(REQUEST, timeout=0.01)))

    run, kill = recorded.effects
    assert exited.timed_out
    assert run.not_after is not None
    assert kill == KillAgent(run=run.run)


def test_call_is_resent_to_the_same_runner_and_fails_with_a_new_one() -> None:
    recorded = Recorder()

    async def call() -> AgentExited:
        result = asyncio.ensure_future(recorded.calls.run(REQUEST))
        await asyncio.sleep(0)
        recorded.calls.on_attached(RunnerAttached(boot="b1"))
        recorded.calls.on_attached(RunnerAttached(boot="b2"))
        return await result

    exited = asyncio.run(call())

    first, again = recorded.effects
    assert again == first
    assert "restarted during the call" in exited.error
