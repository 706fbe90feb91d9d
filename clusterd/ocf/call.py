"""The context of one agent invocation: action, instance, timeout and state files."""

import os
import time

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping

RESKEY = "OCF_RESKEY_"
META = "OCF_RESKEY_CRM_meta_"
DEFAULT_TIMEOUT = 20.0
"""Seconds; the timeout of an operation that has none configured."""


class Call:
    """One invocation of an agent, as described by its environment.

    Times are in seconds. `deadline` is the monotonic time at which the runner kills the
    agent without warning. `directory` (HA_RSCTMP) holds state that a reboot clears.
    """

    def __init__(self, action: str, environment: "Mapping[str, str]") -> None:
        self.action = action
        self.environment = _with_runtime_directory(environment)
        self.instance = environment.get("OCF_RESOURCE_INSTANCE", "") or "default"
        self.timeout = _milliseconds(environment, "timeout") or DEFAULT_TIMEOUT
        self.interval = _milliseconds(environment, "interval")
        self.check_level = _parse_int(environment.get("OCF_CHECK_LEVEL", ""))
        self.deadline = time.monotonic() + self.timeout
        directory = environment.get("HA_RSCTMP", "") or "/run/resource-agents"
        self.directory = os.path.abspath(directory)  # noqa: PTH100  # pathlib costs 9 ms.

    @property
    def is_probe(self) -> bool:
        """Whether this is a probe: a one-time monitor that expects no particular state.

        Pacemaker leaves the interval unset and its shell library sets it to 0; both
        count.
        """
        return self.action == "monitor" and self.interval == 0

    @property
    def is_stop_overridden(self) -> bool:
        """Whether this is the probe after `cleanup --override failed-stop`.

        The operator has stopped the resource by hand. An agent that knows its state
        only from its own record must drop that record.
        """
        return self.is_probe and self.meta("stop_overridden") == "true"

    def remaining(self, *, reserve: float = 0.0) -> float:
        """Return the seconds until the deadline, minus `reserve`; never negative."""
        return max(0.0, self.deadline - time.monotonic() - reserve)

    def meta(self, name: str) -> str:
        """Return a meta attribute (`on_node`, `clone_max`); empty if unset."""
        return self.environment.get(META + name, "")

    def file(self, suffix: str) -> str:
        """Return the path of a state file of this instance, creating its directory.

        A slash in the instance name becomes an underscore.
        """
        os.makedirs(self.directory, mode=0o755, exist_ok=True)  # noqa: PTH103  # pathlib costs 9 ms.
        return f"{self.directory}/{self.instance.replace('/', '_')}.{suffix}"


def _with_runtime_directory(environment: "Mapping[str, str]") -> "Mapping[str, str]":
    """Restore CLUSTERD_RUN, which a runner before 0.3.0 overwrites when it executes us.

    Such a runner keeps running after an upgrade. It is our parent, and its socket is in
    the runtime directory.
    """
    if not environment.get("CLUSTERD_RUN", "").startswith("run-"):
        return environment
    try:
        with open(f"/proc/{os.getppid()}/cmdline", "rb") as file:  # noqa: PTH123
            words = os.fsdecode(file.read()).split("\0")
        directory = words[words.index("--socket") + 1].rpartition("/")[0]
    except (OSError, ValueError):
        directory = "/run/clusterd"
    return {**environment, "CLUSTERD_RUN": directory}


def _milliseconds(environment: "Mapping[str, str]", name: str) -> float:
    text = environment.get(META + name, "")
    try:
        return max(0.0, int(text or "0") / 1000)
    except ValueError:
        return 0.0


def _parse_int(text: str) -> int:
    try:
        return int(text or "0")
    except ValueError:
        return 0
