"""Requests from the cluster coordinator: propose to Raft, run the scheduler, or log."""

from dataclasses import dataclass
from typing import TypeAlias

from clusterd.model.cluster import ClusterState
from clusterd.model.note import Note
from clusterd.state.command import Command


@dataclass(frozen=True, slots=True, kw_only=True)
class Propose:
    """Append this command to the replicated log."""

    command: Command


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """Run the planner on this state; the response carries `correlation_id`.

    `transition` is the id that the plan will have in the history and the logs.
    """

    correlation_id: int
    state: ClusterState
    transition: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class LogNote:
    """Write a note to the daemon's log."""

    note: Note


Effect: TypeAlias = Propose | Plan | LogNote
