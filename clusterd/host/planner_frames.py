"""Message framing between the daemon and the scheduler process (planner).

A frame is four bytes of length, then a pickle. A request also carries the sender's
class layout after the pickle, where `pickle.loads` ignores it. The planner needs the
layout because a daemon that restarts its planner during an upgrade gets the newly
installed code; see `clusterd.planner.compatibility`.
"""

import pickle
import struct
import typing
from collections.abc import Mapping
from dataclasses import dataclass, field, fields, is_dataclass
from enum import Enum

from clusterd.model.agent import AgentMetadata
from clusterd.model.cluster import ClusterState

LENGTH = struct.Struct("!I")
FORK_CHANNEL = 4
LAYOUT_MARKER = b"\0layout\0"


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanRequest:
    """A request to plan a transition for `state`; the response echoes `number`.

    `transition` is the ID under which the input is saved and shown in history. It is
    empty for a dry run, which is not saved.
    """

    number: int
    state: ClusterState
    transition: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadRequest:
    """A request to parse a configuration; only daemons before 0.3.0 send it."""

    number: int
    text: str
    file: str
    metadata: Mapping[str, AgentMetadata] | None = None
    installed: tuple[str, ...] = ()
    unusable: Mapping[str, str] = field(default_factory=dict)
    stored: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ForkRequest:
    """A request to start a request worker, refused unless the planner runs `build`.

    The worker's channel and lifeline are the next message on the planner's descriptor
    `FORK_CHANNEL`.
    """

    number: int
    build: str
    niceness: int


Request = PlanRequest | LoadRequest | ForkRequest


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanAnswer:
    """The planner's response.

    `result` is a `Transition`, the result of `config.loader.load`, or True for a fork.
    After a failure, `result` is None and `fault` holds the cause.
    """

    number: int
    result: object
    fault: str = ""


def class_path(cls: type) -> str:
    """Return the name under which pickle stores a class."""
    return f"{cls.__module__}.{cls.__qualname__}"


def layout_trailer(*results: type) -> bytes:
    """Describe the classes in frames, given the types of `PlanAnswer.result`.

    Each class path is followed by its field names or enum member names.
    """
    found: dict[str, list[str]] = {}
    pending: list[object] = [PlanRequest, LoadRequest, PlanAnswer, *results]
    while pending:
        hint = pending.pop()
        if not isinstance(hint, type):
            pending += typing.get_args(hint)
        elif issubclass(hint, Enum):
            found[class_path(hint)] = [*hint.__members__]
        elif is_dataclass(hint) and class_path(hint) not in found:
            found[class_path(hint)] = [each.name for each in fields(hint)]
            pending += typing.get_type_hints(hint).values()
    lines = (" ".join((path, *found[path])) for path in sorted(found))
    return LAYOUT_MARKER + "\n".join(lines).encode()


def frame(value: Request | PlanAnswer, trailer: bytes = b"") -> bytes:
    """Return `value` as one frame; a request takes the `layout_trailer`."""
    data = pickle.dumps(value, protocol=pickle.HIGHEST_PROTOCOL)
    return b"".join((LENGTH.pack(len(data) + len(trailer)), data, trailer))
