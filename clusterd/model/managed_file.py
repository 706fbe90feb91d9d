"""Managed files: agents and configuration files that the cluster writes on its nodes.

A file is named by its agent (`ocf:acme:Shop`) or by its absolute path.
"""

import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from clusterd.model.agent import AgentName
from clusterd.model.file_access import Access

FILE_BYTES_MAX = 256 * 1024
PATH_LENGTH_MAX = 400
FILE_NAME_BYTES_MAX = 200
"""Leaves room for the suffix of a saved copy within the kernel's 255 bytes."""

_AGENT_PART = re.compile(r"[A-Za-z][A-Za-z0-9_.-]{0,63}")
_RESERVED_PROVIDERS = ("clusterd", "fence")
_KERNEL_DIRECTORIES = ("dev", "proc", "sys")
_WORD_SEPARATORS = re.compile(r"""[\s=,;'"]+""")


@dataclass(frozen=True, slots=True, kw_only=True)
class FileVersion:
    """The content and attributes of a managed file; `digest` is its SHA-256.

    An empty `owner` or `group` means that of the daemon. `resources` are those that
    need the file although no parameter of theirs names it.
    """

    digest: str
    size: int
    mode: int
    owner: str = ""
    group: str = ""
    resources: tuple[str, ...] = ()
    content: bytes = field(default=b"", repr=False)
    """Empty in a remote member's view."""
    author: str = ""
    wall: float = 0.0

    @property
    def access(self) -> Access:
        """The mode, owner and group."""
        owner, group = self.owner or "root", self.group or "root"
        return Access(mode=self.mode, owner=owner, group=group)

    def with_access(self, access: Access) -> "FileVersion":
        """Return this version with another mode, owner and group."""
        if access == self.access:
            return self
        owner, group = ("" if e == "root" else e for e in (access.owner, access.group))
        return replace(self, mode=access.mode, owner=owner, group=group)

    def description(self) -> "FileVersion":
        """Return the part that identifies the version: no content, author or time."""
        return replace(self, content=b"", author="", wall=0.0)


@dataclass(frozen=True, slots=True, kw_only=True)
class ManagedFile:
    """A managed file. `revision` is the log index of its last change."""

    name: str
    revision: int
    current: FileVersion
    previous: FileVersion | None = None

    @property
    def is_agent(self) -> bool:
        """Whether this is an agent and not a configuration file."""
        return not self.name.startswith("/")

    @property
    def stamp(self) -> str:
        """Changes whenever the nodes must write the file again.

        The revision alone can recur in a cluster that was restored from a backup.
        """
        return f"{self.revision}:{self.current.digest}"

    def without_content(self) -> "ManagedFile":
        """Return the current version's description only."""
        current = self.current.description()
        return ManagedFile(name=self.name, revision=self.revision, current=current)


@dataclass(frozen=True, slots=True, kw_only=True)
class FileNeeds:
    """The files that one resource refers to, as its agent or in its parameters."""

    resources: tuple[str, ...]
    """The resource, then those that contain it."""
    names: frozenset[str]

    @classmethod
    def of(
        cls, resources: Iterable[str], agent: str, params: Mapping[str, str]
    ) -> "FileNeeds":
        """Return the needs of a resource with this agent and these parameters."""
        paths = {path for value in params.values() for path in paths_in(value)}
        paths.update(each for each in params.values() if each.startswith("/"))
        return cls(resources=tuple(resources), names=frozenset((agent, *paths)))

    def includes(self, file: ManagedFile) -> bool:
        """Tell whether the resource needs `file`."""
        return file.name in self.names or any(
            each in self.resources for each in file.current.resources
        )


def digest_of(content: bytes) -> str:
    """Return the SHA-256 in hexadecimal."""
    return hashlib.sha256(content).hexdigest()


def stamps_of(files: Iterable[ManagedFile]) -> dict[str, str]:
    """Return the stamp of each file by its name."""
    return {each.name: each.stamp for each in files}


def paths_in(value: str) -> set[str]:
    """Return the absolute paths in a parameter, such as `app --config=/etc/app.ini`."""
    words = _WORD_SEPARATORS.split(value) if "/" in value else ()
    return {each for each in words if each.startswith("/")}


def path_error(path: str) -> str:
    """Return why a configuration file cannot have this path; empty if it can."""
    parts = path.split("/")[1:]
    if not path.startswith("/") or {"", ".", ".."}.intersection(parts):
        return "it must be absolute, without `.`, `..` or a repeated or final `/`"
    if not path.isprintable():
        return "it contains control characters"
    if len(path) > PATH_LENGTH_MAX or len(parts[-1].encode()) > FILE_NAME_BYTES_MAX:
        return "it is too long"
    if parts[0] in _KERNEL_DIRECTORIES:
        return f"/{parts[0]} belongs to the kernel"
    return ""


def agent_name_error(name: AgentName) -> str:
    """Return why an agent cannot be installed under this name; empty if it can."""
    if name.standard != "ocf" and not name.is_fence:
        return "only OCF agents and fence agents can be installed"
    parts = [name.type] if name.is_fence else [name.provider, name.type]
    if not all(map(_AGENT_PART.fullmatch, parts)):
        return "use a letter followed by at most 63 letters, digits, `_`, `.` or `-`"
    if name.provider in _RESERVED_PROVIDERS:
        return f"the provider `{name.provider}` is reserved"
    if name.is_fence and not name.type.startswith("fence_"):
        return "the name of a fence agent starts with `fence_`"
    return ""
