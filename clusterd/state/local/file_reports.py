"""A node's report on its copies of the managed files; it is not replicated."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum

from clusterd.model.file_access import Access
from clusterd.model.names import NodeName


class FileState(Enum):
    """The condition of a managed file on one node."""

    CURRENT = "current"
    EDITED = "edited"
    MISSING = "missing"
    FAILED = "failed"
    PENDING = "pending"
    REMOVED = "removed"


@dataclass(frozen=True, slots=True, kw_only=True)
class FileReport:
    """One managed file on one node. `detail`: an error, or where a copy was saved."""

    state: FileState
    detail: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalFile:
    """Who may read what is at a path on one node."""

    access: Access | None = None
    """None if there is no regular file."""
    has_closed_directory: bool = False
    """Not every account may search all directories that lead to it."""
    private_original: str = ""
    """The saved file that a managed file has replaced, unless it was public."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FileQuery:
    """A request for the managed files `stamps`, and the digests of `compared`.

    The node first waits up to `seconds` until it has written these stamps. An empty
    stamp stands for a file's removal. All keys are agent names or paths.
    """

    stamps: Mapping[str, str] = field(default_factory=dict)
    compared: tuple[str, ...] = ()
    seconds: float = 0.0
    described: tuple[str, ...] = ()
    """The paths for `NodeFiles.local` (`FILE_ACCESS_FORMAT`)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeFiles:
    """The response to a `FileQuery`, or the `error` from requesting it.

    In `digests`, a missing file has an empty one; directories and the like have none.
    """

    node: NodeName
    managed: Mapping[str, FileReport] = field(default_factory=dict)
    digests: Mapping[str, str] = field(default_factory=dict)
    error: str = ""
    local: Mapping[str, LocalFile] = field(default_factory=dict)
