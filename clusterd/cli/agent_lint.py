"""What is wrong with an agent: its file, its description, what it answers."""

import os
import shutil
import socket
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from clusterd.agents.lint import Finding, Weight, lint_metadata
from clusterd.agents.metadata import MetadataError, parse_metadata
from clusterd.cli.agents_here import AgentHere
from clusterd.host.runner_client import RunnerSettings
from clusterd.host.standalone_run import StandaloneResult, run_standalone
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import Outcome
from clusterd.model.status import Operation

_LIMIT = 60.0
"""Seconds for an action whose limit the description does not say."""
_NO_ACTION = "no-such-action"


@dataclass(frozen=True, slots=True)
class Step:
    """An action and the exit codes that are right; `why` says so for the others."""

    action: str
    codes: tuple[int, ...]
    why: str
    interval: float = 0.0


METADATA = Step("meta-data", (0,), "it needs no parameters")

DRY = (
    Step(_NO_ACTION, (3,), "an action nobody knows is 3, unimplemented"),
    Step("monitor", (0, 2, 5, 6, 7, 8), "a probe says 7 for what does not run"),
    Step("validate-all", (0, 2, 3, 5, 6), "it is 0, or 2, 5 or 6"),
)
"""Nothing here changes anything."""

LIFE = (
    Step("monitor", (7,), "nothing runs yet, so a probe says 7"),
    Step("stop", (0,), "to stop what does not run is a success"),
    Step("start", (0,), "it must start"),
    Step("monitor", (0, 8, 190), "it runs", 10.0),
    Step("start", (0,), "to start what runs already is a success"),
    Step("monitor", (0, 8, 190), "it still runs", 10.0),
    Step("stop", (0,), "it must stop"),
    Step("stop", (0,), "to stop twice is a success"),
    Step("monitor", (7,), "it does not run any more"),
)
"""Source: OCF resource agent API 1.1, and what clusters rely on."""


def lint_agent(
    agent: AgentHere, params: Mapping[str, str], *, lifecycle: bool
) -> list[Finding]:
    """Return all findings; with `lifecycle` the resource is started and stopped."""
    found = list(_about_file(agent.file))
    if agent.name.standard != "ocf" or any(e.weight is Weight.ERROR for e in found):
        return found
    # State of its own: what is linted is nobody's resource.
    with tempfile.TemporaryDirectory(prefix="clusterd-lint-") as folder:
        settings = RunnerSettings(agent_directories=agent.folders, scratch=Path(folder))
        told = _run(agent, settings, METADATA, {})
        found += _about_answer(told, METADATA)
        found += lint_metadata(told.stdout, agent.name)
        limits = _limits(told.stdout, agent)
        for step in (*DRY, *(LIFE if lifecycle else ())):
            limit = limits.get(step.action, _LIMIT)
            done = _run(agent, settings, step, params, limit)
            found += _about_answer(done, step, limit)
    return found


def _limits(metadata: str, agent: AgentHere) -> dict[str, float]:
    """Return how long each action may take by the agent's own word."""
    try:
        actions = parse_metadata(metadata, agent.name).operations
    except MetadataError:  # A finding of its own.
        return {}
    return {each.name: each.timeout for each in actions if each.timeout}


def _about_file(file: Path) -> Iterator[Finding]:
    if not os.access(file, os.X_OK):
        yield _error(f"{file} is not executable (chmod 755)")
    if file.stat().st_mode & 0o022:
        yield _error(f"others than its owner may write {file} (chmod 755)")
    if "." in file.name:
        yield _advice(f"the name of an agent has no dot: {file.name}")
    with file.open("rb") as stream:
        first = stream.readline(256)
    if first.startswith(b"\x7fELF"):
        return
    if not first.startswith(b"#!"):
        yield _error("the first line does not name an interpreter (`#!`)")
    elif first.rstrip(b"\n").endswith(b"\r"):
        yield _error(
            "its lines end with CR LF; Linux looks for an interpreter `...\\r`"
        )
    else:
        yield from _about_interpreter(first[2:].decode(errors="replace").split())


def _about_interpreter(words: list[str]) -> Iterator[Finding]:
    if words and Path(words[0]).name == "env":
        words = words[1:]
    if (
        not words
        or shutil.which(words[0], path="/usr/sbin:/usr/bin:/sbin:/bin") is None
    ):
        missing = words[0] if words else "the interpreter"
        yield _error(f"{missing}, named in its first line, is not on this machine")


def _about_answer(
    done: StandaloneResult, step: Step, limit: float = _LIMIT
) -> Iterator[Finding]:
    result = done.result
    if result.outcome is Outcome.TIMEOUT:
        yield _error(f"`{step.action}` took longer than {limit:g} s")
    elif result.outcome is not Outcome.DONE:
        yield _error(f"`{step.action}`: {result.reason}")
    elif result.code not in step.codes:
        reason = f" ({result.reason})" if result.reason else ""
        text = f"`{step.action}` answers {int(result.code)}{reason}: {step.why}"
        is_small = step.action == _NO_ACTION
        yield _advice(text) if is_small else _error(text)


def _run(
    agent: AgentHere,
    settings: RunnerSettings,
    step: Step,
    params: Mapping[str, str],
    limit: float = _LIMIT,
) -> StandaloneResult:
    operation = Operation(
        operation_id="lint",
        node=NodeName(socket.gethostname()),
        session=0,
        instance=InstanceName(f"lint-{os.getpid()}"),
        operation=step.action,
        interval=step.interval,
        timeout=limit,
        agent=str(agent.name),
        params=params,
    )
    return run_standalone(operation, settings)


def _error(text: str) -> Finding:
    return Finding(weight=Weight.ERROR, text=text)


def _advice(text: str) -> Finding:
    return Finding(weight=Weight.ADVICE, text=text)
