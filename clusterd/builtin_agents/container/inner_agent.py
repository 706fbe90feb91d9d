"""Call an agent that is in a container, and carry out what it asks of the cluster.

An image has neither our programs nor a way to the cluster. So the container shares a
folder with its host, in which agents find the commands of the field (`crm_attribute`
and others) as a script for `sh`: it hands over to us what it was asked for, while the
agent runs. What an image must have for that: `sh`, `cat`, `kill`, `mkdir`, `mkfifo`,
`mktemp` and `rm`.
"""

import contextlib
import os
import select
import subprocess
import time

from clusterd.agents.cluster_commands import CLUSTER_COMMANDS
from clusterd.ocf.agent import RUNNERS_OWN, write_file
from clusterd.ocf.call import META, RESKEY, Call
from clusterd.ocf.process import read_text, remove

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from typing import IO

MOUNT_POINT = "/run/clusterd"
"""Where the container has the folder."""

_AGENT = """\
#!/bin/sh
# Call an agent. We are killed with all it started as soon as who asked for it is gone.
here=${0%/*}
life=$here/life.$1
export CLUSTERD_ASK="$here/ask.$1"
shift
[ -x "$1" ] || { echo "ocf-exit-reason:the image has no agent $1" >&2; exit 5; }
export PATH="$here:$PATH" HA_SBIN_DIR="$here" HA_RSCTMP=/run/resource-agents
mkdir -p "$HA_RSCTMP"
{ read -r _ <"$life"; kill -9 0; } >/dev/null 2>&1 &
"$@"
code=$?
exec 2>/dev/null
kill -9 $!
exit $code
"""
_COMMAND = """\
#!/bin/sh
# A command of the cluster's: who called the agent carries it out.
here=${0%/*}
[ -p "$CLUSTERD_ASK" ] || { echo "no action of an agent is under way" >&2; exit 102; }
turn=$(mktemp -d "$here/turns/XXXXXX") && mkfifo "$turn/code" || exit 102
printf '%s\\0' "${0##*/}" "$@" >"$turn/words"
exec 3<>"$turn/code"
echo "${turn##*/}" >"$CLUSTERD_ASK"
read -r code <&3
cat "$turn/stderr" >&2
cat "$turn/stdout"
rm -r "$turn"
exit "$code"
"""
_IDLE = """\
#!/bin/sh
# The main process of a container in which an agent starts the service.
trap 'exit 0' TERM
while :; do sleep 86400 & wait; done
"""
_FILES = {"agent": _AGENT, "command": _COMMAND, "idle": _IDLE}
_WORDS_MAX = 1 << 20
_PIPE_MAX = 1 << 16
_NAMING = ("-p", "--promotion", "-r", "--resource")
"""Options behind which agents name their own resource."""
_RATING = ("crm_attribute", "crm_master")
"""Commands for promotion scores. Agents rate other nodes, too, whoever is there."""
_UNANSWERED = 102
"""What the commands say themselves where no daemon answers."""


class InnerAgent:
    """The agent `PROVIDER:TYPE` in a container that shares a folder with us.

    `engine`: the words that begin a command of the container's engine. `instance`:
    what the agent takes for the name of its resource; empty: the one it has outside.
    """

    idle = f"{MOUNT_POINT}/idle"
    """For `/bin/sh`: the main process where the agent starts all that matters."""

    def __init__(
        self,
        call: Call,
        engine: "Sequence[str]",
        container: str,
        agent: str,
        instance: str = "",
    ) -> None:
        """Begin; nothing runs yet."""
        self._call = call
        self._engine = engine
        self._container = container
        self._agent = agent
        self._instance = instance or call.instance
        self._folder = call.file("inside")

    def options(self) -> list[str]:
        """Return what the container must be run with; the folder is there then."""
        self._furnish()
        # Nothing in `/run` may be executed on Debian. Docker has no word for it, and
        # forgets that for what is read-only.
        may_run = "" if self._engine[0].endswith("docker") else "exec,"
        # What root in the container can write to, we do not write to, but for answers.
        shared = f"--volume={self._folder}:{MOUNT_POINT}:ro,{may_run}z"
        return [shared, f"--volume={self._folder}/turns:{MOUNT_POINT}/turns:z"]

    def remove_directory(self) -> None:
        """Remove the folder: the container is gone."""
        import shutil  # noqa: PLC0415  # Not for monitors.

        shutil.rmtree(self._folder, ignore_errors=True)

    def run(self, parameters: "Mapping[str, str]", seconds: float) -> int | None:
        """Have the agent do what we were asked for; return its exit code.

        None: it took longer than `seconds`. However we end, also by SIGKILL, it ends
        then, too, with all it started that did not make itself independent.
        """
        self._furnish()
        with self._pipe("life"), self._pipe("ask") as ask:
            variables = self._variables(parameters)
            client = subprocess.Popen(  # noqa: S603  # No shell; the agent chose it.
                self._command(variables),
                env={**self._call.environment, **variables},
                stdin=subprocess.DEVNULL,
            )
            if self._serve(client, ask, time.monotonic() + seconds):
                return client.wait()
            client.kill()
            client.wait()
            return None

    def _command(self, variables: "Mapping[str, str]") -> list[str]:
        """Return what calls the agent; values are not in it, others could read them."""
        root = variables.get("OCF_ROOT", "/usr/lib/ocf")
        path = f"{root}/resource.d/{self._agent.replace(':', '/')}"
        names = [f"--env={name}" for name in variables]
        agent = [f"{MOUNT_POINT}/agent", str(os.getpid()), path, self._call.action]
        return [*self._engine, "exec", "--user=0", *names, self._container, *agent]

    def _variables(self, parameters: "Mapping[str, str]") -> dict[str, str]:
        """Return what the agent is told: all that we are but what is about us."""
        provider, _, kind = self._agent.partition(":")
        told = {
            name: value
            for name, value in self._call.environment.items()
            if name.startswith(("OCF_", "HA_")) and _is_for_every_agent(name)
        }
        told |= {"OCF_RESOURCE_PROVIDER": provider, "OCF_RESOURCE_TYPE": kind}
        told["OCF_RESOURCE_INSTANCE"] = self._instance
        return told | {RESKEY + name: value for name, value in parameters.items()}

    def _furnish(self) -> None:
        """Make the folder what it should be, also after an upgrade of this file.

        Others may be calling the agent meanwhile.
        """
        os.makedirs(f"{self._folder}/turns", mode=0o700, exist_ok=True)  # noqa: PTH103  # pathlib costs 9 ms.
        for name, text in _FILES.items():
            path = f"{self._folder}/{name}"
            if read_text(path) != text:
                draft = f"{path}.{os.getpid()}"
                write_file(draft, text)
                os.chmod(draft, 0o755)  # noqa: PTH101, S103  # As above.
                os.replace(draft, path)  # noqa: PTH105  # As above.
        for name in CLUSTER_COMMANDS:
            with contextlib.suppress(FileExistsError):
                os.symlink("command", f"{self._folder}/{name}")  # noqa: PTH211  # As above.

    @contextlib.contextmanager
    def _pipe(self, name: str) -> "Iterator[int]":
        """Hold a named pipe of this call open; it ends when we do."""
        path = f"{self._folder}/{name}.{os.getpid()}"
        remove(path)
        os.mkfifo(path, 0o600)
        pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
        try:
            yield pipe
        finally:
            remove(path)
            os.close(pipe)

    def _serve(
        self, client: "subprocess.Popen[bytes]", ask: int, deadline: float
    ) -> bool:
        """Carry out what is asked for until the agent ends; False: too late."""
        end = os.pidfd_open(client.pid)
        try:
            while (left := deadline - time.monotonic()) > 0:
                ready, _, _ = select.select([ask, end], [], [], left)
                if ask in ready:
                    for name in (
                        os.read(ask, _PIPE_MAX).decode(errors="replace").split()
                    ):
                        self._answer(name, left)
                elif end in ready:
                    return True
            return False
        finally:
            os.close(end)

    def _answer(self, name: str, seconds: float) -> None:
        """Carry out one command; `name` is the folder with its words.

        The container made what is there: nothing of it may lead us out of the folder.
        """
        if name.startswith(".") or "/" in name:
            return
        folder = f"{self._folder}/turns/{name}"
        with contextlib.suppress(OSError), _Turn(folder) as turn:
            command, _, words = turn.read("words").partition("\0")
            tools = self._call.environment.get("HA_SBIN_DIR", "")
            if command in CLUSTER_COMMANDS:
                program = f"{tools}/{command}" if tools else command
                given = words.split("\0")[:-1]
                name = self._name_for(command)
                argv = [program, *self._renamed(given, name)]
                code = self._carry_out(argv, turn, seconds, name)
                turn.write("code", f"{code}\n")

    def _name_for(self, command: str) -> str:
        """Return the name by which `command` knows our resource.

        It is that of all copies, but failures are counted one by one, and of several
        copies on a node, which have a number in their name, each has a score.
        """
        is_numbered = ":" in self._instance
        if command == "crm_failcount" or (command in _RATING and is_numbered):
            return self._call.instance
        return self._instance

    def _renamed(self, words: list[str], name: str) -> list[str]:
        """Have an agent that speaks of itself mean `name`, which the cluster knows."""
        found = [*words]
        for place, word in enumerate(words):
            option, _, value = word.partition("=")
            if option in _NAMING and value == self._instance:
                found[place] = f"{option}={name}"
            if word == self._instance and place and words[place - 1] in _NAMING:
                found[place] = name
        return found

    def _carry_out(
        self, argv: list[str], turn: "_Turn", seconds: float, name: str
    ) -> int:
        with turn.create("stdout") as stdout, turn.create("stderr") as stderr:
            try:
                done = subprocess.run(  # noqa: S603  # One of our own commands.
                    argv,
                    env={**self._call.environment, "OCF_RESOURCE_INSTANCE": name},
                    stdin=subprocess.DEVNULL,
                    stdout=stdout,
                    stderr=stderr,
                    timeout=seconds,
                    check=False,
                )
            except (OSError, subprocess.TimeoutExpired) as fault:
                stderr.write(f"{fault}\n".encode())
                return _UNANSWERED
            return done.returncode


def _is_for_every_agent(name: str) -> bool:
    if name in ("HA_SBIN_DIR", "HA_RSCTMP"):  # They are others in there.
        return False
    is_parameter = name.startswith(RESKEY) and not name.startswith(META)
    return not is_parameter or name.removeprefix(RESKEY) in RUNNERS_OWN


class _Turn:
    """A folder that the container made: its files, never what links point to."""

    def __init__(self, path: str) -> None:
        self._folder = os.open(path, os.O_DIRECTORY | os.O_NOFOLLOW)

    def __enter__(self) -> "_Turn":
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._folder)

    def read(self, name: str) -> str:
        with open(self._open(name, os.O_RDONLY), "rb") as file:  # noqa: PTH123  # A descriptor.
            return file.read(_WORDS_MAX).decode(errors="surrogateescape")

    def write(self, name: str, text: str) -> None:
        with open(self._open(name, os.O_WRONLY), "wb") as file:  # noqa: PTH123  # As above.
            file.write(text.encode())

    def create(self, name: str) -> "IO[bytes]":
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
        return open(self._open(name, flags), "wb")  # noqa: PTH123  # As above.

    def _open(self, name: str, flags: int) -> int:
        # One that is a pipe must not hold us up.
        flags |= os.O_NOFOLLOW | os.O_NONBLOCK
        return os.open(name, flags, 0o644, dir_fd=self._folder)
