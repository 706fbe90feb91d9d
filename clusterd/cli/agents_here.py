"""Agents of this machine, looked at without any daemon."""

import os
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path

from clusterd.agents.metadata import MetadataError
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.host.agent_files import (
    BUILTIN_AGENT_DIRECTORY,
    AgentUnreadableError,
    find_agent,
)
from clusterd.host.agent_metadata import list_all_agents, load_agent_metadata
from clusterd.model.agent import AgentMetadata, AgentName

_AT_ONCE = 4
_LIST_LIMIT = 10.0
"""Seconds one agent of a list has to say what it is."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentHere:
    """An agent, and the OCF path list that leads to its file."""

    name: AgentName
    file: Path
    folders: tuple[Path, ...]


@contextmanager
def agent_called(text: str, folders: Sequence[Path]) -> Iterator[AgentHere]:
    """Find what the user means: a name, its last part, or the path of a file.

    A file need not be installed: for as long as this lasts it is `ocf:local:FILE`.
    Raises AnswerFault.
    """
    if "/" not in text:
        yield _installed(text, tuple(folders))
        return
    file = Path(text).absolute()
    if not file.is_file():
        raise ApiError(_fault("E-UNKNOWN-AGENT", f"there is no file {file}"))
    with tempfile.TemporaryDirectory(prefix="clusterd-agent-") as place:
        provider = Path(place, "local")
        provider.mkdir()
        (provider / file.name).symlink_to(file)
        name = AgentName("ocf", "local", file.name)
        yield AgentHere(name=name, file=file, folders=(Path(place),))


def metadata_of(agent: AgentHere) -> AgentMetadata:
    """Return what it says of itself. Raises AnswerFault."""
    try:
        return load_agent_metadata(agent.name, agent.folders)
    except (AgentUnreadableError, MetadataError) as fault:
        raise ApiError(_fault("E-AGENT", str(fault), Exit.REFUSED)) from fault


def described(
    names: Sequence[AgentName], folders: Sequence[Path]
) -> list[AgentMetadata]:
    """Return what all these say of themselves; the mute ones say why in a sentence."""

    def one(name: AgentName) -> AgentMetadata:
        try:
            return load_agent_metadata(name, folders, _LIST_LIMIT)
        except (AgentUnreadableError, MetadataError) as fault:
            return AgentMetadata(name=name, summary=f"unusable: {fault}")

    with ThreadPoolExecutor(_AT_ONCE) as pool:
        return list(pool.map(one, names))


def _installed(text: str, folders: tuple[Path, ...]) -> AgentHere:
    name = _meant(text, folders)
    file = find_agent(name, folders)
    if file is None:
        raise ApiError(unknown_agent(text, map(str, list_all_agents(folders))))
    return AgentHere(name=name, file=file, folders=folders)


def _meant(text: str, folders: Sequence[Path]) -> AgentName:
    """Read a name; a word alone is the type of the only agent that has it."""
    try:
        return AgentName.parse(text)
    except ValueError:
        pass
    known = [each for each in list_all_agents(folders) if each.type == text]
    ours = [each for each in known if each.standard in ("ocf", "fence")] or known
    if len(ours) == 1:
        return ours[0]
    if not ours:
        raise ApiError(unknown_agent(text, map(str, list_all_agents(folders))))
    names = ", ".join(map(str, ours))
    raise ApiError(_fault("E-AGENT", f"`{text}` may be {names}", Exit.USAGE))


def unknown_agent(name: str, known: Iterator[str]) -> Fault:
    """Return the fault that says so, with the nearest name."""
    names = list(known)
    near = get_close_matches(name, names, n=1, cutoff=0.4)
    tail = f" Did you mean {near[0]}?" if near else ""
    return _fault("E-UNKNOWN-AGENT", f'no agent "{name}" on this node.{tail}')


def folders_of(given: Sequence[str]) -> tuple[Path, ...]:
    """Return the OCF path list: as given, else as the environment says, else usual."""
    path = os.environ.get("OCF_ROOT", "/usr/lib/ocf")
    return tuple(map(Path, given)) or (
        BUILTIN_AGENT_DIRECTORY,
        Path(path, "resource.d"),
    )


def _fault(code: str, text: str, exit_code: Exit = Exit.NOT_FOUND) -> Fault:
    return Fault(code=code, text=text, hint="clusterctl agent list", exit=exit_code)
