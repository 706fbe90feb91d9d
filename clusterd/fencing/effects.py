"""The closed list of what the fencer can want."""

from dataclasses import dataclass
from typing import TypeAlias

from clusterd.fencing.agent_input import Instruction
from clusterd.fencing.request import Entry
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.note import Note


@dataclass(frozen=True, slots=True, kw_only=True)
class CallAgent:
    """Call a fence agent on `node`; `Answered(run)` tells how it went.

    `timeout` in seconds: then its process group is killed, and that is the answer.
    """

    run: str
    node: NodeName
    device: ResourceName
    target: NodeName | None
    instruction: Instruction
    timeout: float


@dataclass(frozen=True, slots=True, kw_only=True)
class KillAgent:
    """Kill the process group of this call; its answer is not waited for."""

    run: str
    node: NodeName


@dataclass(frozen=True, slots=True, kw_only=True)
class Finished:
    """A fencing has come to its end; `requests` are those it answers.

    Success means: every device of one level did it and, where it can tell, says
    so; or a human vouches.
    """

    entry: Entry
    requests: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class LogNote:
    """A fact for the journal."""

    note: Note


Effect: TypeAlias = CallAgent | KillAgent | Finished | LogNote
