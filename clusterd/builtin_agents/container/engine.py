"""Podman or Docker as a resource needs it: asked within a time, by its command line.

What an engine does not answer, or has forgotten, the processes of a container tell:
they carry a mark.
"""

from clusterd.ocf.call import Call
from clusterd.ocf.command import run_command
from clusterd.ocf.faults import AgentFault, BadArguments, Failed, NotInstalled
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import Process, identify, mark_of, marked
from clusterd.ocf.safe_files import check_path, make_directories
from clusterd.ocf.termination import kill_all
from clusterd.ocf.which import find_program

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

LABEL = "org.clusterd.resource"
"""By it we know our own containers: another is never touched."""
MARK = "CLUSTERD_CONTAINER"
"""In the environment of all that runs in the container."""

_ANSWER = 5.0
"""Seconds for what needs no more than a look, and for a removal."""
_STATE = "{{.State.Pid}} {{.State.ExitCode}} {{.State.OOMKilled}}"


class EngineUnavailableError(Failed):
    """The engine does not say whether there is such a container."""


class ForeignContainerError(Failed):
    """Somebody else's container has our name."""


class ContainerState:
    """Our container. `process`: its main process, None if that has ended."""

    def __init__(self, process: Process | None, how_it_ended: str) -> None:
        self.process = process
        self.exit_description = how_it_ended


class Engine:
    """An engine and the one container `name` of this resource.

    `options` are words for the engine itself.
    """

    def __init__(
        self, call: Call, program: str, options: "Sequence[str]", name: str
    ) -> None:
        """Begin; raises NotInstalled if there is no such program."""
        path = find_program(program)
        if path is None:
            raise NotInstalled(f"no program `{program}` on this machine")
        self.call = call
        self.base_argv = [path, *options]
        self.name = name
        self.is_docker = path.endswith("docker")

    def execute(
        self,
        *words: str,
        seconds: float = 0.0,
        environment: "Mapping[str, str] | None" = None,
    ) -> tuple[int, str]:
        """Run a command of the engine's; return its exit status and all it says.

        Raises Failed after `seconds`; 0: when our own time is nearly over.
        """
        limit = min(seconds or self.call.timeout, self.call.remaining(reserve=1.0))
        told = {**self.call.environment, **(environment or {})}
        result = run_command([*self.base_argv, *words], limit, environment=told)
        return result.status, result.output.strip()

    def inspect(self) -> ContainerState | None:
        """Return our container, None if there is none. Raises Silent or Foreign."""
        form = f'{_STATE} {{{{index .Config.Labels "{LABEL}"}}}}'
        words = ("container", "inspect", "--format", form, self.name)
        try:  # What has to be done without an answer takes its time, too.
            status, answer = self.execute(*words, seconds=self._share(0.25))
        except Failed as fault:
            raise EngineUnavailableError(str(fault)) from None
        if status:
            if "no such" in answer.lower():
                return None
            raise EngineUnavailableError(
                f"`{self.base_argv[0]}` does not answer: {answer[-300:]}"
            )
        pid, code, is_starved, *label = answer.rpartition("\n")[2].split(" ", 3)
        if label != [self.call.instance]:
            raise ForeignContainerError(
                f"container {self.name} is not of this resource"
            )
        process = identify(int(pid)) if pid.isdigit() and pid != "0" else None
        why = ", out of memory" if is_starved == "true" else ""
        return ContainerState(process, f"exit code {code}{why}")

    def main_process(self) -> Process | None:
        """Return the container's main process, or what runs of one that is forgotten.

        Raises Foreign.
        """
        try:
            found = self.inspect()
        except EngineUnavailableError:  # A daemon that is down, say.
            return next(iter(self.processes()), None)
        return found.process if found is not None else None

    def exit_description(self) -> str:
        """Return `exit code 1`, and what it said last; empty if nobody knows."""
        try:
            found = self.inspect()
        except AgentFault:
            return ""
        if found is None:
            return ""
        return f"{found.exit_description}; its last words: {self.log_tail()}"

    def log_tail(self) -> str:
        """Return the end of what the container wrote, for a sentence."""
        try:
            _, answer = self.execute("logs", "--tail", "5", self.name, seconds=_ANSWER)
        except Failed as fault:
            return f"unknown, {fault}"
        return " ".join(answer[-300:].split()) or "nothing"

    def health(self, seconds: float) -> str:
        """Ask the image's own health check; return a complaint, empty if it is well.

        Docker asks it by itself and tells the last answer.
        """
        if not self.is_docker:
            status, answer = self.execute(
                "healthcheck", "run", self.name, seconds=seconds
            )
            return f"its health check: {answer or status}" if status else ""
        form = "{{.State.Health.Status}}"
        _, answer = self.execute(
            "inspect", "--format", form, self.name, seconds=seconds
        )
        return "" if answer == "healthy" else f"its health check: {answer[-200:]}"

    def run(self, words: "Sequence[str]", environment: "Mapping[str, str]") -> None:
        """Make and begin the container; raises Failed.

        `words`: options, image and command. `environment`: of the engine, for values
        that others must not see.
        """
        own = [f"--name={self.name}", f"--label={LABEL}={self.call.instance}"]
        own.append(f"--env={MARK}={mark_of(self.call)}")
        try:
            status, answer = self.execute(
                "run", "--detach", *own, *words, environment=environment
            )
        except Failed as fault:
            advice = (
                f"if it was fetching the image, `{self.base_argv[0]} pull` it first"
            )
            raise Failed(f"{fault}; {advice}") from None
        if status:
            raise Failed(f"`{self.base_argv[0]} run` fails: {answer[-300:]}")

    def processes(self) -> list[Process]:
        """Return all that runs in the container, whatever the engine knows of it."""
        return marked(f"{MARK}={mark_of(self.call)}")

    def remove(self, patience: float) -> None:
        """End and remove our container, running or not. Raises Failed if it stays.

        `patience`: seconds it may take to follow the signal.
        """
        try:
            found = self.inspect()
        except ForeignContainerError as fault:
            log_warning(str(fault))  # So ours is not there.
            return
        except EngineUnavailableError as fault:
            log_warning(str(fault))
            found = ContainerState(None, "")
        if found is not None and found.process is not None:
            limit = min(patience + _ANSWER, self._share(0.75))
            self._try("stop", f"--time={patience:.0f}", seconds=limit)
        # The engine may have lost it, or hang itself: then nobody else ends it.
        kill_all(self.processes(), self.call)
        # Also what is only in its storage: a name that is taken lets nothing start.
        self._try("rm", "--force", seconds=self._share(1.0))

    def _share(self, part: float) -> float:
        """Return seconds: this part of the time that we have left, but some."""
        return max(0.1, part * self.call.remaining(reserve=2.0))

    def _try(self, *words: str, seconds: float) -> None:
        try:
            self.execute(*words, self.name, seconds=seconds)
        except Failed as fault:
            log_warning(str(fault))


def prepare_volume(text: str) -> str:
    """Return `SOURCE:TARGET:OPTIONS` as engines know it; its folder is there then.

    The option `mkdir` makes a folder. Raises BadArguments if there is none: Docker
    would make one, wherever a disk is not mounted.
    """
    source, *rest = text.split(":")
    options = rest[1].split(",") if len(rest) > 1 else []
    if "mkdir" in options:
        options.remove("mkdir")
        make_directories(source)
    if source.startswith("/"):
        try:
            check_path(source)
        except (FileNotFoundError, NotADirectoryError):
            raise BadArguments(f"no folder `{source}` on this machine") from None
    return ":".join([source, *rest[:1], *([",".join(options)] if options else [])])
