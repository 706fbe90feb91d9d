"""A resource that is one command in the foreground: what its agents share."""

# ruff: noqa: PTH112
# pathlib would cost every monitor 9 ms.
import os
import time

from clusterd.ocf.agent import Agent
from clusterd.ocf.faults import BadArguments, Degraded, NotConfigured, NotInstalled
from clusterd.ocf.journal import log_info
from clusterd.ocf.parameter import Integer, Seconds, Text
from clusterd.ocf.service import Service
from clusterd.ocf.strikes import Strikes
from clusterd.ocf.which import find_program

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Callable

    from clusterd.ocf.launch import Launch


class Daemon(Agent):
    """Subclass it and say by `complaint` what a healthy one does."""

    command = Text(
        required=True,
        help="What to run, with arguments, quoted as in a shell; no shell runs it. "
        "It must stay in the foreground.",
    )
    user = Text(help="The user to run it as. By default that of the agent.")
    group = Text(help="The group to run it as. By default that of the user.")
    workdir = Text("/", help="Its working directory.")
    environment = Text(
        private=True, help="Its environment: NAME=VALUE, blanks between, quoted."
    )
    umask = Text("022", help="Its umask, in octal digits.")
    limits = Text(
        help="Its limits, blanks between: `nofile=65536 core=unlimited`. Two values "
        "are the soft and the hard one: `nproc=100:200`. By default those of the agent."
    )
    log_file = Text(
        help="Where its output goes: a file, appended to, or `journal`, systemd's "
        "(`journalctl -t RESOURCE`). By default a file in the state directory that is "
        "emptied at 4 MiB."
    )
    failures = Integer(
        2,
        minimum=1,
        maximum=100,
        reloadable=True,
        help="Consecutive bad checks before monitor fails. A missing process fails at "
        "once.",
    )
    settle = Seconds(
        "500ms",
        reloadable=True,
        help="How long the process must live to count as started, where nothing else "
        "tells it.",
    )
    stop_signal = Text("TERM", reloadable=True, help="The polite signal to stop.")
    stop_timeout = Seconds(
        "30s",
        reloadable=True,
        help="How long it may take to follow. At most 70 % of the limit of stop.",
    )
    reload_signal = Text(
        "HUP", reloadable=True, help="The signal on which it reads its files anew."
    )

    def complaint(self) -> str:
        """Return what is wrong with the running service; empty if nothing is.

        Raises Degraded for what a new start would not mend.
        """
        return ""

    @property
    def is_checked(self) -> bool:
        """Whether `complaint` asks anything, so that start can wait for it."""
        return False

    def check_parameters(self) -> None:
        """Raise NotConfigured for what parsing alone cannot find."""
        from clusterd.ocf.termination import signal_number  # noqa: PLC0415  # 4 ms.

        for name in (self.stop_signal, self.reload_signal):
            signal_number(name)
        self.to_launch()

    def to_launch(self) -> "Launch":
        """Return what `start` launches. Raises NotConfigured."""
        from clusterd.ocf.launch import Launch, parse_limits  # noqa: PLC0415  # Not for monitors.

        is_umask = len(self.umask) in (3, 4) and not self.umask.strip("01234567")
        if not is_umask:
            raise NotConfigured(
                f"parameter `umask`: `{self.umask}` is none such as 027"
            )
        return Launch(
            self._argv(),
            environment=self._variables(),
            directory=self.workdir,
            user=self.user,
            group=self.group,
            umask=int(self.umask, 8),
            limits=parse_limits(self.limits),
            log=self.log_file or Service(self.call).log,
        )

    def start(self) -> None:
        """Start the process and return when it serves."""
        self.check_parameters()
        service = Service(self.call)
        running = service.process()
        if running is None:
            running = service.launch(self.to_launch(), is_ready=self._readiness())
            log_info(f"serves as process {running.pid}")
        Strikes(self.call).clear()
        self.report_process(running.pid)

    def stop(self) -> None:
        """Ask the process to end, then make sure that it and its children do."""
        polite = ((self.stop_signal, self.stop_timeout),)
        Service(self.call).stop(polite=polite)
        Strikes(self.call).clear()

    def monitor(self) -> None:
        """Look for the process, then ask it."""
        process = Service(self.call).require()
        self.report_process(process.pid)
        strikes = Strikes(self.call)
        try:
            complaint = self.complaint()
        except Degraded:  # Not well, but it serves.
            strikes.clear()
            raise
        if complaint:
            raise strikes.bad(complaint, allowed=self.failures)
        strikes.clear()

    def reload(self) -> None:
        """Have it read its files anew."""
        Service(self.call).signal(self.reload_signal)

    def reload_agent(self) -> None:
        """Take over changed parameters: the next check uses them."""
        self.check_parameters()
        Service(self.call).require()

    def validate_all(self) -> None:
        """Check the texts; with level 10 also program, user and directory."""
        self.check_parameters()
        if self.call.check_level >= 10:
            self._check_machine()

    def _check_machine(self) -> None:
        from clusterd.ocf.launch import owner  # noqa: PLC0415  # Not for monitors.

        if find_program(self._argv()[0]) is None:
            raise NotInstalled(f"no executable `{self._argv()[0]}`")
        if not os.path.isdir(self.workdir):
            raise BadArguments(f"no directory `{self.workdir}`")
        owner(self.user, self.group)

    def _readiness(self) -> "Callable[[], str]":
        """Return what start asks until it answers with an empty text."""
        if self.is_checked:
            return self._missing
        until = time.monotonic() + self.settle
        return lambda: "" if time.monotonic() >= until else "it has only just begun"

    def _missing(self) -> str:
        try:
            return self.complaint()
        except Degraded:  # Not well, but it serves.
            return ""

    def _argv(self) -> list[str]:
        words = split_words("command", self.command)
        if not words:
            raise NotConfigured("parameter `command` is empty")
        return words

    def _variables(self) -> dict[str, str]:
        pairs = {}
        for word in split_words("environment", self.environment):
            name, mark, value = word.partition("=")
            if not name or not mark:
                raise NotConfigured(f"parameter `environment`: `{word}` has no value")
            pairs[name] = value
        return pairs


def split_words(name: str, text: str) -> list[str]:
    """Split a parameter as a shell would; raises NotConfigured."""
    import shlex  # noqa: PLC0415  # Drags in `re`, 5 ms; no monitor needs it.

    try:
        return shlex.split(text)
    except ValueError as fault:
        raise NotConfigured(f"parameter `{name}`: {fault}") from None
