"""Recognize the programs that run a command outside their caller's cgroup."""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

DAEMON_CLIENTS = frozenset(
    {
        *("docker", "docker-compose", "nerdctl", "ctr", "crictl", "podman-remote"),
        *("lxc", "incus", "machinectl", "virsh", "systemd-run", "supervisorctl"),
    }
)
"""They have a daemon start the work, which inherits no marker from them."""
CLIENTS = DAEMON_CLIENTS | {"podman", "podman-compose", "lxc-start", "tmux"}
"""The work can outlive them, and only another call is sure to end it."""
SESSION_TOOLS = frozenset({"su", "runuser", "sudo"})
"""With `pam_systemd`, they move themselves into the scope of a new session."""
SIGNAL_TOOLS = frozenset({"kill", "pkill", "killall", "killproc", "start-stop-daemon"})

_SCRIPT_MAX = 1 << 16
_SHELLS = ("sh", "bash", "dash", "ksh", "zsh")
_SHEBANG = re.compile(rf"#!.*\b({'|'.join(_SHELLS)})\b")
_PROSE = re.compile(r"""(^|\s)#.*|\b(echo|printf)\s+("[^"$`]*"|'[^']*')""")
_WORD = re.compile(r"""[^\s;&|()`"']+""")


def words_of(line: str) -> list[str]:
    """Split a command line at spaces, quotes and the shell's operators."""
    return _WORD.findall(line)


def programs_in(lines: Iterable[str]) -> set[str]:
    """Return the words that may be programs: bare names, and files in a `bin`."""
    paths = (word.rpartition("/") for line in lines for word in words_of(line))
    return {name for parent, _, name in paths if not parent or parent.endswith("bin")}


def script_lines(argv: Sequence[str]) -> Iterator[str]:
    """Yield the code of the shell scripts that a command runs directly."""
    is_wrapped = Path(argv[0]).name in (*_SHELLS, "env")
    for path in map(Path, words_of(" ".join(argv)) if is_wrapped else argv[:1]):
        text = ""
        with suppress(OSError):
            if path.is_absolute() and path.is_file():
                with path.open("rb") as file:
                    text = file.read(_SCRIPT_MAX).decode(errors="replace")
        if _SHEBANG.match(text) or path.suffix == ".sh":
            yield from (_PROSE.sub("", line) for line in text.splitlines())
