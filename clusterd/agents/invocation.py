"""How an agent of any standard is called, and what its end meant.

The one place where the standards meet; each has its own file.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.agents import fence, lsb, ocf
from clusterd.agents.ocf import AgentResult
from clusterd.model.agent import AgentName, Standard
from clusterd.model.names import NodeName
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Operation

_STAMP = re.compile(r"^[0-9-]{10} [0-9:,]{12} [A-Z]+: (Failed: )?")
"""What the library of fence agents puts before every line."""
_NOISE = frozenset({"", "Please use '-h' for usage"})
"""What it says last, whatever was wrong."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentInput:
    """What an agent is given beside its file: the host finds that.

    `environment` is complete but for what the host adds. `stdin` may hold secrets.
    """

    environment: Mapping[str, str]
    stdin: str = field(default="", repr=False)


def standard_of(agent: AgentName) -> Standard | None:
    """Return the standard of an agent, or None if there is no such standard."""
    try:
        return Standard(agent.standard)
    except ValueError:
        return None


def agent_input(operation: Operation, node: NodeName) -> AgentInput:
    """Return what the agent of `operation` is told on `node`."""
    match standard_of(AgentName.parse(operation.agent)):
        case Standard.OCF | None:
            return AgentInput(environment=ocf.environment(operation, node))
        case Standard.SYSTEMD | Standard.LSB | Standard.SERVICE:
            limit = {"CLUSTERD_TIMEOUT": f"{operation.timeout:g}"}
            return AgentInput(environment={**lsb.ENVIRONMENT, **limit})
        case Standard.FENCE:
            return AgentInput(
                environment=fence.ENVIRONMENT, stdin=fence.standard_input(operation)
            )


def fixed_result(operation: Operation) -> ExitCode | None:
    """Return the exit code of what is known without calling the agent, or None."""
    if not AgentName.parse(operation.agent).is_fence:
        return None
    return fence.fixed_result(operation)


def interpret_exit(operation: Operation, returncode: int, stderr: str) -> AgentResult:
    """Say what an agent that ended by itself meant; `returncode` as in asyncio."""
    standard = standard_of(AgentName.parse(operation.agent))
    if standard is None or standard is Standard.OCF:
        return ocf.interpret(returncode, stderr)
    if returncode < 0:
        return ocf.interpret(returncode, "")
    convention = fence if standard is Standard.FENCE else lsb
    code = convention.meaning(operation.operation, returncode)
    reason = ocf.exit_reason(stderr)
    if not reason and code is not ExitCode.SUCCESS:
        reason = _last_line(stderr)
    return AgentResult(outcome=Outcome.DONE, code=code, reason=reason)


def _last_line(text: str) -> str:
    """Return the last line that says something, without its time."""
    lines = [_STAMP.sub("", each.strip()) for each in text.splitlines()]
    told = [each for each in lines if each not in _NOISE]
    return told[-1][: ocf.REASON_MAX] if told else ""
