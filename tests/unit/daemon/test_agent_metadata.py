"""Loading and caching agent metadata through the runner."""

import asyncio
import os
from dataclasses import dataclass, field, replace
from pathlib import Path

from clusterd.daemon.engine.agent_calls import AgentCalls
from clusterd.daemon.engine.agent_metadata import MetadataCache, MetadataResult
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
    """Completes each run immediately from `answers`, or with valid metadata."""

    answers: dict[str, AgentExited] = field(default_factory=dict)
    runs: list[RunAgent] = field(default_factory=list)
    collected: list[str] = field(default_factory=list)
    calls: AgentCalls | None = None

    def perform(self, what: RunAgent | CollectedAgent | KillAgent) -> None:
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
        assert self.calls is not None
        assert self.calls.handle_exit(exited)


def _installed(directory: Path, *names: AgentName) -> None:
    for name in names:
        file = directory / name.provider / name.type
        file.parent.mkdir(exist_ok=True)
        file.write_text("#!/bin/sh\n")
        file.chmod(0o755)


def _cache(directory: Path, runner: FakeRunner) -> MetadataCache:
    runner.calls = AgentCalls("nonce", runner.perform)
    return MetadataCache((directory,), runner.calls)


async def _read(cache: MetadataCache, *names: AgentName) -> MetadataResult:
    return await cache.read(names)


def test_metadata_is_cached(tmp_path: Path) -> None:
    _installed(tmp_path, VIP, WEB)
    runner = FakeRunner()
    cache = _cache(tmp_path, runner)

    first = asyncio.run(_read(cache, VIP, WEB))
    second = asyncio.run(_read(cache, VIP, WEB))

    assert set(first.agents) == {"ocf:clusterd:VIP", "ocf:clusterd:Web"}
    assert first.agents[str(VIP)].parameter("ip") is not None
    assert second == first
    assert [each.action for each in runner.runs] == ["meta-data", "meta-data"]
    assert runner.collected == [each.run for each in runner.runs]


def test_changed_agent_file_invalidates_the_cache(tmp_path: Path) -> None:
    _installed(tmp_path, VIP)
    runner = FakeRunner()
    cache = _cache(tmp_path, runner)
    asyncio.run(_read(cache, VIP))

    os.utime(tmp_path / "clusterd" / "VIP", (1.0, 1.0))
    asyncio.run(_read(cache, VIP))

    assert len(runner.runs) == 2
    assert len({each.run for each in runner.runs}) == 2


def test_missing_agent_is_omitted_and_not_run(tmp_path: Path) -> None:
    runner = FakeRunner()

    described = asyncio.run(_read(_cache(tmp_path, runner), VIP))

    assert described == MetadataResult(agents={}, unusable={})
    assert runner.runs == []


def test_failing_agent_does_not_affect_the_others(tmp_path: Path) -> None:
    _installed(tmp_path, VIP, WEB)
    failed = AgentExited(
        run="", status=1, stderr="ocf-exit-reason:no library for this\n"
    )
    runner = FakeRunner(answers={str(WEB): failed})

    described = asyncio.run(_read(_cache(tmp_path, runner), VIP, WEB))

    assert set(described.agents) == {str(VIP)}
    assert set(described.unusable) == {str(WEB)}
    assert "no library for this" in described.unusable[str(WEB)]


def test_invalid_metadata_is_reported_and_not_cached(tmp_path: Path) -> None:
    _installed(tmp_path, VIP)
    runner = FakeRunner(answers={str(VIP): AgentExited(run="", status=0, stdout="hm")})
    cache = _cache(tmp_path, runner)

    described = asyncio.run(_read(cache, VIP))
    runner.answers.clear()
    again = asyncio.run(_read(cache, VIP))

    assert "invalid `meta-data`" in described.unusable[str(VIP)]
    assert set(again.agents) == {str(VIP)}


def test_installed_agents_are_sorted(tmp_path: Path) -> None:
    _installed(tmp_path, WEB, VIP)

    assert _cache(tmp_path, FakeRunner()).installed() == (VIP, WEB)


def test_init_script_metadata_is_read_without_running_it(tmp_path: Path) -> None:
    runner = FakeRunner()
    scripts = [e.name for e in Path("/etc/init.d").glob("*") if "." not in e.name]
    names = [AgentName("lsb", "", each) for each in (*scripts[:2], "nowhere")]

    found = asyncio.run(_cache(tmp_path, runner).read(names))

    assert sorted(found.agents) == sorted(f"lsb:{each}" for each in scripts[:2])
    assert not found.unusable
    assert not runner.runs
