"""`clusterctl agent`: which agents are here, and what they understand."""

import fnmatch
from typing import TypedDict

import click

from clusterd.api.protocol import Exit
from clusterd.cli.agent_options import local_options
from clusterd.cli.agents_here import (
    agent_called,
    described,
    folders_of,
    metadata_of,
)
from clusterd.cli.commands.agent_checks import lint, validate
from clusterd.cli.commands.agent_new import new
from clusterd.cli.commands.agent_run import run, trace
from clusterd.cli.options import FORMATS, complete_agents
from clusterd.cli.picture import EMPTY, Cell, Picture, line, table
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun
from clusterd.host.agent_metadata import list_all_agents
from clusterd.model.agent import AgentMetadata, AgentName


class AgentParameterDocument(TypedDict):
    """One parameter of an agent."""

    name: str
    kind: str
    default: str | None
    required: bool
    private: bool
    reloadable: bool
    summary: str


class AgentOperationDocument(TypedDict):
    """What an agent recommends for one operation; seconds."""

    name: str
    timeout: float
    interval: float
    role: str | None


class AgentDocument(TypedDict):
    """One agent's metadata. `release`: the class that it declares, or empty."""

    name: str
    version: str
    summary: str
    description: str
    parameters: list[AgentParameterDocument]
    operations: list[AgentOperationDocument]
    release: str


@click.group(cls=Noun)
def agent() -> None:
    """Look at the agents of this node, try and check them. Needs no cluster.

    Examples:
      clusterctl agent list
      clusterctl agent show ocf:clusterd:VIP
      clusterctl agent run ./MyAgent start port=8080
    """


for command in (validate, run, trace, lint, new):
    agent.add_command(command)


@agent.command("list")
@click.argument("pattern", default="*")
@local_options(*FORMATS)
def list_agents(session: Session, pattern: str, folders: tuple[str, ...]) -> int:
    """List the agents of this machine, or those whose name fits PATTERN.

    A pattern without a colon is one for the last part of the name. All standards are
    listed; what an agent says of itself costs a run of each, so `-o name` is faster.

    Examples:
      clusterctl agent list 'ocf:clusterd:*'
      clusterctl agent list '*sql*'
    """
    places = folders_of(folders)
    names = [each for each in list_all_agents(places) if _fits(each, pattern)]
    if session.output == "name":
        for each in names:
            session.write(str(each))
        return int(Exit.DONE)
    found = described(names, places)
    if session.is_data:
        session.items(AgentDocument, [_document(each) for each in found])
    elif not found:
        session.say(f"no agent here fits {pattern}")
    else:
        rows = [(str(each.name), each.version, each.summary) for each in found]
        session.tabulate(("AGENT", "VERSION", "WHAT IT DOES"), rows)
    return int(Exit.DONE)


@agent.command()
@click.argument("name", shell_complete=complete_agents)
@local_options(*FORMATS)
def show(session: Session, name: str, folders: tuple[str, ...]) -> int:
    """Show the parameters and operations of one agent.

    Examples:
      clusterctl agent show VIP
      clusterctl agent show systemd:nginx
      clusterctl agent show ./MyAgent
    """
    with agent_called(name, folders_of(folders)) as agent:
        found = _document(metadata_of(agent))
    if session.is_data:
        session.data(AgentDocument, found)
    else:
        session.draw(_picture(found, session.table_width))
    return int(Exit.DONE)


def _fits(name: AgentName, pattern: str) -> bool:
    whole = str(name) if ":" in pattern else name.type
    return fnmatch.fnmatchcase(whole, pattern)


def _document(metadata: AgentMetadata) -> AgentDocument:
    return {
        "name": str(metadata.name),
        "version": metadata.version,
        "summary": metadata.summary,
        "description": metadata.description,
        "parameters": [
            {
                "name": each.name,
                "kind": each.kind,
                "default": each.default,
                "required": each.required,
                "private": each.private,
                "reloadable": each.reloadable,
                "summary": each.summary,
            }
            for each in metadata.parameters
        ],
        "operations": [
            {
                "name": each.name,
                "timeout": each.timeout,
                "interval": each.interval,
                "role": each.role,
            }
            for each in metadata.operations
        ],
        "release": metadata.release,
    }


def _picture(agent: AgentDocument, width: int | None) -> Picture:
    parameters: list[tuple[Cell, ...]] = [
        (
            each["name"],
            each["kind"],
            "required" if each["required"] else (each["default"] or ""),
            each["summary"],
        )
        for each in agent["parameters"]
    ]
    operations: list[tuple[Cell, ...]] = [
        (
            each["name"],
            f"{each['timeout']:g} s",
            f"{each['interval']:g} s" if each["interval"] else "",
            each["role"] or "",
        )
        for each in agent["operations"]
    ]
    release = agent["release"]
    return (
        line(f"{agent['name']} {agent['version']}".rstrip()),
        line(agent["summary"]),
        *([line(f"Release class: {release}")] if release else []),
        EMPTY,
        *table(("PARAMETER", "KIND", "DEFAULT", "MEANING"), parameters, width),
        EMPTY,
        *table(("OPERATION", "TIMEOUT", "INTERVAL", "ROLE"), operations, width),
    )
