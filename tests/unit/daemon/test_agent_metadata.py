"""Asking the agents of this node what they are, through a runner."""

import asyncio
import os
from dataclasses import dataclass, field, replace
from pathlib import Path

from clusterd.daemon.agent_calls import AgentCalls
from clusterd.daemon.agent_metadata import MetadataCache, MetadataResult
from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent
from clusterd.executor.inputs import AgentExited
from clusterd.model.agent import AgentName

VIP = AgentName("ocf", "clusterd", "VIP")
WEB = AgentName("ocf", "clusterd", "Web")
XML = """<?xml version="1.0"?>
<resource-agent name="{type}" version="1.0">
  <shortdesc lang="en">one of ours</shortdesc>
  <parameters>
    <parameter name="ip" required="1"><content type="string"/></parameter>
  </parameters>
  <actions><action name="monitor" timeout="20s" interval="10s"/></actions>
</resource-agent>
"""


@dataclass
class FakeRunner:
    """Answers each run at once, as the table says; the default is good metadata."""

    answers: dict[str, AgentExited] = field(default_factory=dict)
    runs: list[RunAgent] = field(default_factory=list)
    collected: list[str] = field(default_factory=list)
    errands: AgentCalls | None = None

    def perform(self, what: RunAgent | CollectedAgent | KillAgent) -> None:
        """Take an effect as the runner client does."""
        if isinstance(what, CollectedAgent):
            self.collected.append(what.run)
            return
        if isinstance(what, KillAgent):
            return
        self.runs.append(what)
        kind = what.agent.rpartition(":")[2]
        good = AgentExited(run=what.run, status=0, stdout=XML.format(type=kind))
        answer = replace(self.answers.get(what.agent, good), run=what.run)
        asyncio.get_running_loop().call_soon(self._answer, answer)

    def _answer(self, exited: AgentExited) -> None:
        assert self.errands is not None
        assert self.errands.handle_exit(exited)


def _installed(directory: Path, *names: AgentName) -> None:
    for name in names:
        file = directory / name.provider / name.type
        file.parent.mkdir(exist_ok=True)
        file.write_text("#!/bin/sh\n")
        file.chmod(0o755)


def _book(directory: Path, runner: FakeRunner) -> MetadataCache:
    runner.errands = AgentCalls("nonce", runner.perform)
    return MetadataCache((directory,), runner.errands)


async def _read(cache: MetadataCache, *names: AgentName) -> MetadataResult:
    return await cache.read(names)


def test_agents_are_asked_once_and_remembered(tmp_path: Path) -> None:
    """Each configuration is read with metadata: a run for each would be too slow."""
    _installed(tmp_path, VIP, WEB)
    runner = FakeRunner()
    cache = _book(tmp_path, runner)

    first = asyncio.run(_read(cache, VIP, WEB))
    second = asyncio.run(_read(cache, VIP, WEB))

    assert set(first.agents) == {"ocf:clusterd:VIP", "ocf:clusterd:Web"}
    assert first.agents[str(VIP)].parameter("ip") is not None
    assert second == first
    assert [each.action for each in runner.runs] == ["meta-data", "meta-data"]
    assert runner.collected == [each.run for each in runner.runs]


def test_a_changed_file_is_asked_again(tmp_path: Path) -> None:
    """Agents are updated while the daemon runs."""
    _installed(tmp_path, VIP)
    runner = FakeRunner()
    cache = _book(tmp_path, runner)
    asyncio.run(_read(cache, VIP))

    os.utime(tmp_path / "clusterd" / "VIP", (1.0, 1.0))
    asyncio.run(_read(cache, VIP))

    assert len(runner.runs) == 2
    assert len({each.run for each in runner.runs}) == 2


def test_an_agent_that_is_not_there_is_not_asked(tmp_path: Path) -> None:
    """The loader knows what to say about that; here it is simply absent."""
    runner = FakeRunner()

    described = asyncio.run(_read(_book(tmp_path, runner), VIP))

    assert described == MetadataResult(agents={}, unusable={})
    assert runner.runs == []


def test_one_broken_agent_does_not_hide_the_others(tmp_path: Path) -> None:
    """What it is good for is said about each, and why not about the rest."""
    _installed(tmp_path, VIP, WEB)
    failed = AgentExited(
        run="", status=1, stderr="ocf-exit-reason:no library for this\n"
    )
    runner = FakeRunner(answers={str(WEB): failed})

    described = asyncio.run(_read(_book(tmp_path, runner), VIP, WEB))

    assert set(described.agents) == {str(VIP)}
    assert set(described.unusable) == {str(WEB)}
    assert "no library for this" in described.unusable[str(WEB)]


def test_nonsense_is_explained_and_not_remembered(tmp_path: Path) -> None:
    """The administrator mends the agent and asks again."""
    _installed(tmp_path, VIP)
    runner = FakeRunner(answers={str(VIP): AgentExited(run="", status=0, stdout="hm")})
    cache = _book(tmp_path, runner)

    described = asyncio.run(_read(cache, VIP))
    runner.answers.clear()
    again = asyncio.run(_read(cache, VIP))

    assert "invalid `meta-data`" in described.unusable[str(VIP)]
    assert set(again.agents) == {str(VIP)}


def test_installed_agents_are_listed(tmp_path: Path) -> None:
    """Sorted: users compare nodes."""
    _installed(tmp_path, WEB, VIP)

    assert _book(tmp_path, FakeRunner()).installed() == (VIP, WEB)


def test_nothing_is_run_for_the_metadata_of_a_service(tmp_path: Path) -> None:
    """An init script says in a comment what it is; a missing one is in neither."""
    runner = FakeRunner()
    scripts = [e.name for e in Path("/etc/init.d").glob("*") if "." not in e.name]
    names = [AgentName("lsb", "", each) for each in (*scripts[:2], "nowhere")]

    found = asyncio.run(_book(tmp_path, runner).read(names))

    assert sorted(found.agents) == sorted(f"lsb:{each}" for each in scripts[:2])
    assert not found.unusable
    assert not runner.runs
