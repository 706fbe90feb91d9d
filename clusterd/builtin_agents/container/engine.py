"""Control a Podman or Docker container through the engine's command line.

If the engine hangs or has lost track of the container, its processes are found by a
marker variable in their environment.
"""

from clusterd.ocf.call import Call
from clusterd.ocf.command import run_command
from clusterd.ocf.faults import AgentFault, BadArguments, Failed, NotInstalled
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import Process, identify, is_of_another_node, mark_of, marked
from clusterd.ocf.safe_files import check_path, make_directories
from clusterd.ocf.termination import kill_all
from clusterd.ocf.which import find_program

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

LABEL = "org.clusterd.resource"
"""Identifies our containers; a container without it is never touched."""
MARK = "CLUSTERD_CONTAINER"
"""The marker variable in the environment of every process in the container."""

_QUICK_TIMEOUT = 5.0
"""Timeout in seconds for quick commands; also the margin for `stop`."""
_STATE = "{{.State.Pid}} {{.State.ExitCode}} {{.State.OOMKilled}}"


class EngineUnavailableError(Failed):
    """The engine could not report whether the container exists."""


class ForeignContainerError(Failed):
    """A container with our name exists but belongs to something else."""


class ContainerState:
    """The state of our container; `process` is None if it has exited."""

    def __init__(self, process: Process | None, how_it_ended: str) -> None:
        self.process = process
        self.exit_description = how_it_ended


class Engine:
    """Runs engine commands for the container `name`; `options` are global options."""

    def __init__(
        self, call: Call, program: str, options: "Sequence[str]", name: str
    ) -> None:
        """Locate the engine; raise NotInstalled if it is missing."""
        path = find_program(program)
        if path is None:
            raise NotInstalled(f"executable `{program}` not found")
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
        """Run an engine command; return its exit status and output.

        Raises Failed after `seconds`, or with 0 shortly before the operation times out.
        """
        limit = min(seconds or self.call.timeout, self.call.remaining(reserve=1.0))
        variables = {**self.call.environment, **(environment or {})}
        result = run_command([*self.base_argv, *words], limit, environment=variables)
        return result.status, result.output.strip()

    def inspect(self) -> ContainerState | None:
        """Return the container's state, or None if it does not exist.

        Raises EngineUnavailableError or ForeignContainerError.
        """
        template = f'{_STATE} {{{{index .Config.Labels "{LABEL}"}}}}'
        words = ("container", "inspect", "--format", template, self.name)
        try:  # Leave time for the fallback if the engine hangs.
            status, output = self.execute(*words, seconds=self._time_share(0.25))
        except Failed as error:
            raise EngineUnavailableError(str(error)) from None
        if status:
            if "no such" in output.lower():
                return None
            raise EngineUnavailableError(
                f"`{self.base_argv[0]}` cannot inspect the container: {output[-300:]}"
            )
        pid, code, oom_killed, *label = output.rpartition("\n")[2].split(" ", 3)
        if label != [self.call.instance]:
            raise ForeignContainerError(
                f"a container named {self.name} exists, but this resource did not"
                " create it"
            )
        process = identify(int(pid)) if pid.isdigit() and pid != "0" else None
        why = ", out of memory" if oom_killed == "true" else ""
        return ContainerState(process, f"exit code {code}{why}")

    def main_process(self) -> Process | None:
        """Return the main process, or any marked process if the engine is down.

        Raises ForeignContainerError.
        """
        try:
            found = self.inspect()
        except EngineUnavailableError:  # For example, dockerd is down.
            return next(iter(self.processes()), None)
        return found.process if found is not None else None

    def exit_description(self) -> str:
        """Return the exit code and last output; empty if unknown."""
        try:
            found = self.inspect()
        except AgentFault:
            return ""
        if found is None:
            return ""
        return f"{found.exit_description}; last output: {self.log_tail()}"

    def log_tail(self) -> str:
        """Return the end of the container's output as one line."""
        try:
            _, output = self.execute(
                "logs", "--tail", "5", self.name, seconds=_QUICK_TIMEOUT
            )
        except Failed as error:
            return f"unknown, {error}"
        return " ".join(output[-300:].split()) or "nothing"

    def health(self, seconds: float) -> str:
        """Run the image's health check; return the problem, empty if healthy.

        Docker runs the check on its own timer, so there the latest result is read.
        """
        if not self.is_docker:
            status, output = self.execute(
                "healthcheck", "run", self.name, seconds=seconds
            )
            return f"health check failed: {output or status}" if status else ""
        template = "{{.State.Health.Status}}"
        _, output = self.execute(
            "inspect", "--format", template, self.name, seconds=seconds
        )
        return "" if output == "healthy" else f"health check failed: {output[-200:]}"

    def health_status(self) -> str:
        """Return the engine's verdict, such as `unhealthy`, without running a check.

        It is `none` for a container without a health check, and empty if unknown.
        """
        template = (
            "{{if .Config.Healthcheck}}{{.State.Health.Status}}{{else}}none{{end}}"
        )
        words = ("container", "inspect", "--format", template, self.name)
        try:
            status, output = self.execute(*words, seconds=self._time_share(0.25))
        except Failed:  # The container does not depend on its engine.
            return ""
        return "" if status else output.rpartition("\n")[2]

    def run(self, words: "Sequence[str]", environment: "Mapping[str, str]") -> None:
        """Create and start the container; raises Failed.

        `words` holds the options, image and command. `environment` is passed to the
        engine, for values that must not appear in the process list.
        """
        own = [f"--name={self.name}", f"--label={LABEL}={self.call.instance}"]
        own.append(f"--env={MARK}={mark_of(self.call)}")
        try:
            status, output = self.execute(
                "run", "--detach", *own, *words, environment=environment
            )
        except Failed as error:
            hint = (
                f"if the image was being downloaded, run `{self.base_argv[0]} pull`"
                " first"
            )
            raise Failed(f"{error}; {hint}") from None
        if status:
            raise Failed(f"`{self.base_argv[0]} run` failed: {output[-300:]}")

    def processes(self) -> list[Process]:
        """Return the container's processes, found without the engine."""
        found = marked(f"{MARK}={mark_of(self.call)}")
        return [each for each in found if not is_of_another_node(self.call, each)]

    def remove(self, patience: float) -> None:
        """Stop and remove the container; raise Failed if a process survives.

        `patience` is the number of seconds to wait after the stop signal.
        """
        try:
            found = self.inspect()
        except ForeignContainerError as error:
            log_warning(str(error))  # Then ours does not exist.
            return
        except EngineUnavailableError as error:
            log_warning(str(error))
            found = ContainerState(None, "")
        if found is not None and found.process is not None:
            limit = min(patience + _QUICK_TIMEOUT, self._time_share(0.75))
            self._try("stop", f"--time={patience:.0f}", seconds=limit)
        # The engine may hang or have lost track of the container.
        kill_all(self.processes(), self.call)
        # Also removes a leftover in storage, whose name would block the next start.
        self._try("rm", "--force", seconds=self._time_share(1.0))

    def _time_share(self, part: float) -> float:
        """Return this fraction of the remaining time, but at least 0.1 s."""
        return max(0.1, part * self.call.remaining(reserve=2.0))

    def _try(self, *words: str, seconds: float) -> None:
        try:
            self.execute(*words, self.name, seconds=seconds)
        except Failed as error:
            log_warning(str(error))


def check_volume(text: str) -> None:
    """Raise BadArguments if a volume's directory is missing, and a start creates none.

    Docker would create it, hiding that a disk is not mounted.
    """
    source, *rest = text.split(":")
    if source.startswith("/") and "mkdir" not in "".join(rest[1:2]).split(","):
        try:
            check_path(source)
        except (FileNotFoundError, NotADirectoryError):
            raise BadArguments(f"directory `{source}` not found") from None


def prepare_volume(text: str) -> str:
    """Check a volume's source; return `SOURCE:TARGET:OPTIONS` for the engine.

    The option `mkdir` creates the directory. Raises BadArguments.
    """
    source, *rest = text.split(":")
    options = rest[1].split(",") if len(rest) > 1 else []
    if "mkdir" in options:
        options.remove("mkdir")
        make_directories(source)
    volume = ":".join([source, *rest[:1], *([",".join(options)] if options else [])])
    check_volume(volume)
    return volume
