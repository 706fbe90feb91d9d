"""`clusterctl agent validate` and `agent lint`."""

import socket
from typing import TypedDict

import click

from clusterd.agents.lint import Finding, Weight
from clusterd.agents.ocf import CHECK_LEVEL
from clusterd.agents.validation import validate_parameters
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.agent_lint import lint_agent
from clusterd.cli.agent_options import local_options, pairs, parameter_options
from clusterd.cli.agents_here import AgentHere, agent_called, folders_of, metadata_of
from clusterd.cli.options import complete_agents
from clusterd.cli.picture import EMPTY, Ink, Line, Picture, Span, line
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.host.runner_client import RunnerSettings
from clusterd.host.standalone_run import StandaloneResult, run_standalone
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Operation

_LIMIT = 60.0


class AgentValidationDocument(TypedDict):
    """Confirms that the parameters are valid; invalid ones produce an Error."""

    agent: str
    ok: bool


class FindingDocument(TypedDict):
    """A lint finding. `line`: its line in the agent's metadata, or 0."""

    weight: str
    line: int
    text: str


class AgentLintDocument(TypedDict):
    """The lint findings for one agent."""

    agent: str
    findings: list[FindingDocument]


@click.command(cls=Verb)
@click.argument("name", metavar="AGENT", shell_complete=complete_agents)
@parameter_options
@click.option(
    "--level", type=int, default=0,
    help="OCF_CHECK_LEVEL: 0 checks only the parameters, 10 also checks this machine.",
)  # fmt: skip
@local_options()
def validate(
    session: Session,
    name: str,
    param_args: tuple[str, ...],
    param_options: tuple[str, ...],
    level: int,
    directories: tuple[str, ...],
) -> int:
    """Check parameters against the agent's metadata, then run its validate-all.

    Examples:
      clusterctl agent validate ocf:clusterd:VIP ip=10.0.0.9
      clusterctl agent validate ocf:heartbeat:IPaddr2 ip=10.0.0.9 --level 10
    """
    params = pairs((*param_args, *param_options))
    with agent_called(name, folders_of(directories)) as agent:
        metadata = metadata_of(agent)
        problems = validate_parameters(metadata, params)
        if problems:
            message = "; ".join(each.text for each in problems)
            raise ApiError(_fault(agent, message))
        if metadata.supports("validate-all"):
            _ask(agent, params, level)
    if session.is_data:
        session.data(AgentValidationDocument, {"agent": str(agent.name), "ok": True})
    else:
        session.write(f"{agent.name}: valid")
    return int(Exit.DONE)


def _ask(agent: AgentHere, params: dict[str, str], level: int) -> None:
    """Run `validate-all`; raises AnswerFault with the agent's reason if it fails."""
    operation = Operation(
        operation_id="validate",
        node=NodeName(socket.gethostname()),
        session=0,
        instance=InstanceName(agent.name.type),
        operation="validate-all",
        timeout=_LIMIT,
        agent=str(agent.name),
        params={**params, CHECK_LEVEL: str(level)},
    )
    run = run_standalone(operation, RunnerSettings(agent_directories=agent.folders))
    result = run.result
    is_unimplemented = result.code is ExitCode.UNIMPLEMENTED
    if result.outcome is Outcome.DONE and (not result.code or is_unimplemented):
        return
    reason = result.reason or _last_words(run) or result.code.name.lower()
    raise ApiError(_fault(agent, f"validate-all returned {int(result.code)}: {reason}"))


def _last_words(run: StandaloneResult) -> str:
    lines = (run.stderr or run.stdout).strip().splitlines()
    return lines[-1] if lines else ""


def _fault(agent: AgentHere, text: str) -> Fault:
    return Fault(
        code="E-AGENT",
        text=f"{agent.name.type}: {text}.",
        hint=f"clusterctl agent show {agent.name}",
        exit=Exit.USAGE,
    )


@click.command(cls=Verb)
@click.argument("name", metavar="AGENT", shell_complete=complete_agents)
@parameter_options
@click.option(
    "--lifecycle", is_flag=True,
    help="Also start, monitor and stop the resource with these parameters, twice each.",
)  # fmt: skip
@local_options()
def lint(
    session: Session,
    name: str,
    param_args: tuple[str, ...],
    param_options: tuple[str, ...],
    directories: tuple[str, ...],
    *,
    lifecycle: bool,
) -> int:
    """Check an agent's file, metadata and exit codes.

    Without --lifecycle nothing is started: only meta-data, an unknown action, a probe
    and validate-all are run. Exits with 2 if there are errors.

    Examples:
      clusterctl agent lint ./MyAgent port=8080
      clusterctl agent lint ./MyAgent port=8080 --lifecycle
    """
    params = pairs((*param_args, *param_options))
    with agent_called(name, folders_of(directories)) as agent:
        found = lint_agent(agent, params, lifecycle=lifecycle)
    errors = sum(each.weight is Weight.ERROR for each in found)
    if session.is_data:
        findings = list(map(_data, found))
        session.data(
            AgentLintDocument, {"agent": str(agent.name), "findings": findings}
        )
    else:
        session.draw(_picture(agent, found, errors))
    return int(Exit.NO if errors else Exit.DONE)


def _data(finding: Finding) -> FindingDocument:
    return {
        "weight": finding.weight.value,
        "line": finding.line,
        "text": finding.text,
    }


def _picture(agent: AgentHere, found: list[Finding], errors: int) -> Picture:
    advice = len(found) - errors
    head = f"{agent.name}: {_count(errors, 'error')}, {_count(advice, 'hint')}"
    lines = [line(head), *([EMPTY] if found else []), *map(_finding_line, found)]
    return tuple(lines)


def _count(number: int, what: str) -> str:
    return f"{number} {what}{'' if number == 1 else 's'}"


def _finding_line(finding: Finding) -> Line:
    style = Ink.BAD if finding.weight is Weight.ERROR else Ink.WARN
    place = f" line {finding.line} of the metadata:" if finding.line else ""
    return line("  ", Span(finding.weight.value, style), f"{place} {finding.text}")
