"""Outputs of the fencing state machine: agent calls, results and log lines."""

from dataclasses import dataclass
from typing import TypeAlias

from clusterd.fencing.agent_input import Instruction
from clusterd.fencing.request import Entry
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.note import Note


@dataclass(frozen=True, slots=True, kw_only=True)
class CallAgent:
    """Run a fence agent on `node`, then report `AgentFinished` for `run`.

    After `timeout` seconds its process group is killed and the call has failed.
    """

    run: str
    node: NodeName
    device: ResourceName
    target: NodeName | None
    instruction: Instruction
    timeout: float


@dataclass(frozen=True, slots=True, kw_only=True)
class KillAgent:
    """Kill the process group of this call; no result is expected."""

    run: str
    node: NodeName


@dataclass(frozen=True, slots=True, kw_only=True)
class Finished:
    """A fencing has ended; `requests` lists the requests that it completes.

    Success means that every device of one level succeeded, verified by status where
    possible, or that an operator confirmed the fencing.
    """

    entry: Entry
    requests: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class LogNote:
    """Write a line to the daemon's log."""

    note: Note


Effect: TypeAlias = CallAgent | KillAgent | Finished | LogNote
