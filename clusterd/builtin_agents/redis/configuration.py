"""Read the site's redis.conf, and write the file with which the server starts."""

import glob
import os
import pwd
import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from clusterd.builtin_agents.redis.client import ErrorReply
from clusterd.builtin_agents.redis.instance import NOWHERE, Instance, run_as
from clusterd.ocf.faults import BadArguments, Failed
from clusterd.ocf.launch import make_folder, owner, write_secret
from clusterd.ocf.memory import Memory

_DIRECTIVE = re.compile(
    r"\s*(include|dir|dbfilename|save|appendonly|logfile|unixsocket|aclfile|user)\s",
    re.IGNORECASE,
)
_SOCKET_DIRECTORY = re.compile(r"(?:/var)?(/run/(?:redis|valkey)[^/]*)/[^/]+")
"""The server's account can edit its configuration, so no other directory is created."""
_INCLUDE_DEPTH = 8
_HELPER = "clusterd-start"
"""An account that exists only during a start, to set the default user's password."""


class Configuration(NamedTuple):
    """What the agent must know of the site's file before a server runs."""

    path: str
    directory: str = "."
    directory_line: str = ""
    """The file and line of the last `dir`."""
    dbfilename: str = "dump.rdb"
    has_snapshots: bool = True
    has_append_only_file: bool = False
    logfile: str = ""
    unixsocket: str = ""
    aclfile: str = ""
    declares_default_user: bool = False

    @classmethod
    def read(cls, path: str) -> "Configuration":
        """Read a file and those that it includes."""
        found = cls(path)
        for place, (name, value, *_) in _directives(path):
            if name == "dir":
                directory = str(Path(found.directory, value))
                found = found._replace(directory=directory, directory_line=place)
            elif name == "dbfilename":
                found = found._replace(dbfilename=value)
            elif name == "save":
                found = found._replace(has_snapshots=bool(value))
            elif name == "appendonly":
                found = found._replace(has_append_only_file=value.lower() == "yes")
            elif name == "logfile":
                found = found._replace(logfile=value)
            elif name == "unixsocket":
                found = found._replace(unixsocket=value)
            elif name == "aclfile":
                found = found._replace(aclfile=value)
            elif name == "user" and value == "default":
                found = found._replace(declares_default_user=True)
        return found

    @property
    def is_persistent(self) -> bool:
        """Whether the server saves snapshots or has an append-only file."""
        return self.has_snapshots or self.has_append_only_file

    def resolve(self, path: str) -> str:
        """Return the path of a file that the configuration names."""
        return str(Path("/", self.directory, path))

    def check(self, password: str) -> None:
        """Raise BadArguments if a server would miss its data, or refuse the agent."""
        if self.is_persistent and not self.directory.startswith("/"):
            where = self.directory_line or self.path
            raise BadArguments(
                f"{where}: set `dir` to the absolute path of the data directory"
            )
        if self.aclfile and (why := acl_problem(self.resolve(self.aclfile), password)):
            raise BadArguments(why)


def _directives(path: str, depth: int = 0) -> Iterator[tuple[str, list[str]]]:
    """Yield the place and words of each relevant line. Redis reports any mistakes."""
    lines: list[str] = []
    with suppress(OSError):
        if Path(path).is_file():
            lines = Path(path).read_text(errors="replace").splitlines()
    for number, line in enumerate(lines, start=1):
        if not _DIRECTIVE.match(line):
            continue
        try:
            name, value, *rest = shlex.split(line)
        except ValueError:
            continue
        if name.lower() != "include":
            yield f"{path}:{number}", [name.lower(), value, *rest]
        elif depth < _INCLUDE_DEPTH:
            for each in sorted(glob.glob(value)):  # noqa: PTH207  # It is absolute.
                yield from _directives(each, depth + 1)


def acl_problem(aclfile: str, password: str) -> str:
    """Say if a server that loads this ACL file would not accept the password."""
    accepted = {f">{password}", f"#{sha256(password.encode()).hexdigest()}"}
    with suppress(OSError):  # Redis reports a missing file.
        for line in Path(aclfile).read_text(errors="replace").splitlines():
            words = line.split()
            if words[:2] == ["user", "default"] and accepted.intersection(words):
                return ""
        return (
            f"the line `user default` in {aclfile} lacks the parameter `password`, so"
            " the server cannot be started; add the password there"
        )
    return ""


def is_writable(directory: str, user: str) -> bool:
    """Tell whether the user may be able to create files there. Raises OSError."""
    account, found = owner(user), Path(directory).stat()
    uid = account[1] if account else os.getuid()
    if os.statvfs(directory).f_flag & os.ST_RDONLY:
        return False
    # An access control list shows in the group's bits.
    return not uid or bool(found.st_mode & (0o200 if found.st_uid == uid else 0o022))


def prepare_start(instance: Instance, site: Configuration, *, is_first: bool) -> str:
    """Create what the server needs, and return its file's path. Raises Failed.

    `is_first`: the resource has never had a primary.
    """
    user, password = instance.user, _quoted(instance.password)
    lines = [
        f"include {_quoted(site.path)}",
        "daemonize no",
        "supervised no",
        'pidfile ""',
        _port_line(instance),
        "replicaof {} {}".format(*NOWHERE),
        "rdb-del-sync-files yes",  # It has an effect only without persistence.
        f"replica-announce-ip {_quoted(instance.node)}",
        f"requirepass {password}",
        f"masterauth {password}",
    ]
    if site.declares_default_user:
        lines.append(f"user {_HELPER} on {_quoted(f'>{instance.password}')} +@all")
    if not site.directory.startswith("/"):
        lines += [f"dir {_quoted(_default_directory(instance))}"]
    elif site.is_persistent:
        with suppress(OSError):  # Redis reports a missing directory.
            if not is_writable(site.directory, user):
                raise Failed(f"user `{user}` cannot write to {site.directory}")
    if not site.is_persistent:
        name = _snapshot_name(instance)
        lines.append(f"dbfilename {_quoted(name)}")
        saved = site.resolve(site.dbfilename)
        if is_first and site.directory.startswith("/") and Path(saved).exists():
            run_as(instance.call, user, "cp", "-u", saved, site.resolve(name))
    if socket := _SOCKET_DIRECTORY.fullmatch(site.unixsocket):
        make_folder(socket[1], user)
    write_secret(instance.call.file("conf"), "\n".join(lines) + "\n", user)
    instance.save_password()
    return instance.call.file("conf")


def has_other_port(instance: Instance) -> bool:
    """Tell whether `members` has given the server another port since its start."""
    with suppress(OSError):
        lines = Path(instance.call.file("conf")).read_text().splitlines()
        return _port_line(instance) not in lines
    return False


def override_default_user(instance: Instance) -> None:
    """Give a new server the password, which a line `user default` has replaced.

    Raises NoResponse until the server listens.
    """
    with suppress(ErrorReply), instance.connect(account=_HELPER) as client:
        client.call("ACL", "SETUSER", "default", "resetpass", f">{instance.password}")
        with instance.connect() as default:
            default.call("ACL", "DELUSER", _HELPER)


def _default_directory(instance: Instance) -> str:
    """Return where a server without persistence keeps its data while it is stopped."""
    memory = Memory(instance.call)
    if not (directory := memory.setting("dir")):
        account = owner(instance.user)
        home = pwd.getpwuid(account[1] if account else os.getuid()).pw_dir
        directory = home if Path(home).is_dir() else "/"
        memory.keep_setting("dir", directory)
    return directory


def _snapshot_name(instance: Instance) -> str:
    """Name the snapshot of a server without persistence, which may share its directory.

    The name stays when the resource is renamed, or gets another port.
    """
    memory = Memory(instance.call)
    if not (name := memory.setting("dbfilename")):
        resource = instance.call.instance.partition(":")[0]
        name = f"clusterd-{resource}-{instance.endpoint(instance.node)[1]}.rdb"
        memory.keep_setting("dbfilename", name)
    return name


def _port_line(instance: Instance) -> str:
    return f"port {instance.endpoint(instance.node)[1]}"


def _quoted(text: str) -> str:
    """Quote a value for redis.conf."""
    return '"' + "".join(f"\\x{each:02x}" for each in text.encode()) + '"'
