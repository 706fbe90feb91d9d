"""`clusterctl agent run`: one operation of an agent by hand."""

import socket
from typing import NotRequired, TypedDict, Unpack

import click

from clusterd.agents.fence import TARGET
from clusterd.agents.ocf import CHECK_LEVEL
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.cli.agent_options import (
    limit_option,
    local_options,
    pairs,
    parameter_options,
)
from clusterd.cli.agent_secrets import secret_names, veiled
from clusterd.cli.agents_here import AgentHere, agent_called, folders_of, metadata_of
from clusterd.cli.commands.agent_trace import tracing
from clusterd.cli.options import Duration, complete_agents
from clusterd.cli.picture import EMPTY, Ink, Line, Picture, Span, line
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.host.runner_client import RunnerSettings
from clusterd.host.standalone_run import StandaloneResult, run_standalone
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Operation

DEFAULT_LIMIT = 20.0
"""Seconds, where neither user nor agent says anything. Source: OCF.md section 4."""
_ACTIVE = (ExitCode.SUCCESS, ExitCode.DEGRADED)
_PROMOTED = (ExitCode.PROMOTED, ExitCode.PROMOTED_DEGRADED)


class AgentRunDocument(TypedDict):
    """One run of an agent. `meaning`: of its exit code."""

    agent: str
    file: str
    instance: str
    node: str
    action: str
    outcome: str
    code: int
    meaning: str
    reason: str
    stdout: str
    stderr: str
    seconds: float
    environment: NotRequired[dict[str, str]]


class RunOptions(TypedDict):
    """What the command line says."""

    name: str
    action: str
    plain: tuple[str, ...]
    named: tuple[str, ...]
    meta: tuple[str, ...]
    limit: float | None
    node: str | None
    instance: str | None
    interval: float | None
    level: int | None
    target: str | None
    environment: bool
    show_secrets: bool
    folders: tuple[str, ...]


def run_options(function: "click.decorators.FC") -> "click.decorators.FC":
    """Add everything that says which operation it is."""
    for option in (
        click.option("--meta", multiple=True, metavar="NAME=VALUE",
                     help="A meta attribute, such as clone_max=2."),
        limit_option,
        click.option("--node", metavar="NAME", help="The node's name.  [this host]"),
        click.option("--instance", metavar="NAME",
                     help="The resource's name.  [default: the agent's]"),
        click.option("--interval", type=Duration(),
                     help="As a recurring monitor; without it a monitor is a probe."),
        click.option("--level", type=int, help="OCF_CHECK_LEVEL, such as 10."),
        click.option("--target", metavar="NODE", help="The node to be fenced."),
        click.option("--environment", is_flag=True,
                     help="Show what the agent was told, too."),
        click.option("--show-secrets", is_flag=True,
                     help="Private parameters in clear, also in what it printed."),
    ):  # fmt: skip
        function = option(function)
    return function


@click.command(cls=Verb)
@click.argument("name", metavar="AGENT", shell_complete=complete_agents)
@click.argument("action")
@parameter_options
@run_options
@local_options()
def run(session: Session, **given: Unpack[RunOptions]) -> int:
    """Run ACTION of an agent once, exactly as the cluster would, without one.

    AGENT is a name, or the path of a file that need not be installed. The exit code is
    0 if it did what it should, 2 for "not running", 124 if it was killed at its time
    limit, and else 1.

    Examples:
      clusterctl agent run ocf:clusterd:Dummy start
      clusterctl agent run ./MyAgent monitor port=8080 --interval 10s --level 10
      clusterctl agent run mysql monitor test_passwd=@secret --timeout 2min
      clusterctl agent run fence:fence_ipmilan status ip=10.0.0.9 --target node2
    """
    with agent_called(given["name"], folders_of(given["folders"])) as agent:
        done = _carried_out(agent, given)
        _tell(session, agent, given, done)
    return exit_of(done)


@click.command(cls=Verb)
@click.argument("name", metavar="AGENT", shell_complete=complete_agents)
@click.argument("action")
@parameter_options
@run_options
@local_options()
def trace(session: Session, **given: Unpack[RunOptions]) -> int:
    """Run ACTION of an agent and show every line it executes, on stderr.

    For agents in sh, bash, dash, ksh and Python. The trace shows what the agent does
    with its parameters, so with secrets, too.

    Examples:
      clusterctl agent trace ocf:heartbeat:IPaddr2 monitor ip=10.0.0.9
      clusterctl agent trace ./MyAgent start port=8080 2>trace
    """
    with (
        agent_called(given["name"], folders_of(given["folders"])) as agent,
        tracing(agent) as traced,
    ):
        done = _carried_out(traced.agent, given)
        session.say(traced.text())
        _tell(session, agent, given, done)
    return exit_of(done)


def exit_of(done: StandaloneResult) -> int:
    """Return how a command that ran an agent ends."""
    result = done.result
    if result.outcome is Outcome.TIMEOUT:
        return int(Exit.TIMEOUT)
    if result.outcome is not Outcome.DONE:
        return int(Exit.REFUSED)
    if result.code is ExitCode.NOT_RUNNING:
        return int(Exit.NO)
    is_good = result.code in _ACTIVE
    if result.operation in ("monitor", "status"):
        is_good = is_good or result.code in _PROMOTED
    return int(Exit.DONE if is_good else Exit.REFUSED)


def operation_of(agent: AgentHere, given: RunOptions) -> Operation:
    """Return what was asked for as the coordinator would order it."""
    params = pairs((*given["plain"], *given["named"]))
    if given["level"] is not None:
        params[CHECK_LEVEL] = str(given["level"])
    meta = pairs(given["meta"])
    if given["target"] is not None:
        meta[TARGET] = given["target"]
    if given["action"] != "monitor" or given["interval"]:
        meta.setdefault("name", given["action"])
    limit = given["limit"] or _advised(agent, given["action"])
    return Operation(
        operation_id="by-hand",
        node=NodeName(given["node"] or socket.gethostname()),
        session=0,
        instance=InstanceName(given["instance"] or agent.name.type),
        operation=given["action"],
        interval=given["interval"] or 0.0,
        timeout=limit,
        agent=str(agent.name),
        params=params,
        meta=meta,
    )


def _advised(agent: AgentHere, action: str) -> float:
    """Return the limit the agent advises for an action; the default if it is mute."""
    if action == "meta-data":
        return DEFAULT_LIMIT
    try:
        metadata = metadata_of(agent)
    except ApiError:
        return DEFAULT_LIMIT
    advised = [e.timeout for e in metadata.operations if e.name == action and e.timeout]
    return max(advised, default=DEFAULT_LIMIT)


def _carried_out(agent: AgentHere, given: RunOptions) -> StandaloneResult:
    settings = RunnerSettings(agent_directories=agent.folders)
    return run_standalone(operation_of(agent, given), settings)


def _tell(
    session: Session, agent: AgentHere, given: RunOptions, done: StandaloneResult
) -> None:
    params = pairs((*given["plain"], *given["named"]))
    if params and not given["show_secrets"]:
        done = veiled(done, params, secret_names(agent, params))
    told = dict(sorted(done.environment.items())) if given["environment"] else {}
    if session.is_data:
        session.data(AgentRunDocument, _document(agent, done, told))
    else:
        session.draw(_picture(agent, done, told))


def _document(
    agent: AgentHere, done: StandaloneResult, told: dict[str, str]
) -> AgentRunDocument:
    result = done.result
    shown: AgentRunDocument = {
        "agent": str(agent.name),
        "file": str(agent.file),
        "instance": result.instance,
        "node": result.node,
        "action": result.operation,
        "outcome": result.outcome.value,
        "code": int(result.code),
        "meaning": result.code.name.lower().replace("_", " "),
        "reason": result.reason,
        "stdout": done.stdout,
        "stderr": done.stderr,
        "seconds": round(result.duration, 4),
    }
    if told:
        shown["environment"] = told
    return shown


def _picture(agent: AgentHere, done: StandaloneResult, told: dict[str, str]) -> Picture:
    result = done.result
    ink = Ink.GOOD if exit_of(done) == Exit.DONE else Ink.BAD
    meaning = result.code.name.lower().replace("_", " ")
    said = f"{result.outcome.value}, {int(result.code)} ({meaning})"
    head = line(
        f"{agent.name} {result.operation}: ",
        Span(said, ink),
        f" after {result.duration:.3f} s",
    )
    reason = (line(f"reason: {result.reason}"),) if result.reason else ()
    return (
        head,
        *reason,
        *_block("environment", "\n".join(f"{k}={v}" for k, v in told.items())),
        *_block("stdout", done.stdout),
        *_block("stderr", done.stderr),
    )


def _block(title: str, text: str) -> tuple[Line, ...]:
    lines = text.rstrip("\n").splitlines()
    if not lines:
        return ()
    return (EMPTY, line(f"{title}:"), *(line("  ", each) for each in lines))
