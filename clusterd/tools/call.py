"""Hold the arguments, API client and output of an emulated Pacemaker command's run.

One `Call` is one invocation of a tool such as `crm_attribute`, with its environment.
"""

from clusterd.tools.api_client import REQUEST_TIMEOUT, TEARDOWN_TIMEOUT, ApiClient
from clusterd.tools.exit_codes import OK, USAGE, ToolError

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from clusterd.tools.options import Options

META = "OCF_RESKEY_CRM_meta_"
VERSION = "Pacemaker 2.1.5\nWritten by the authors of clusterd"
"""Agents check the version to see which features they can use."""


class Call:
    """The context of one tool invocation; `lines` collects its standard output."""

    def __init__(
        self,
        tool: str,
        words: "Sequence[str]",
        environment: "Mapping[str, str]",
        path: str,
    ) -> None:
        self.tool = tool
        self.arguments = list(words)
        self.environment = environment
        self.agent = environment.get("OCF_RESOURCE_INSTANCE", "").partition(":")[0]
        self.is_teardown = "CLUSTERD_TEARDOWN" in environment
        """The agent is stopping its resource because the node lost its lease."""
        self.is_stopping = self.is_teardown or "CLUSTERD_STOPPING" in environment
        """The agent is stopping or demoting its resource, for whatever reason."""
        timeout = TEARDOWN_TIMEOUT if self.is_teardown else REQUEST_TIMEOUT
        self.api = ApiClient(path, self.agent, timeout)
        self.is_from_container = "CLUSTERD_CONTAINER" in environment
        """The caller is in a container and may not name host files or programs."""
        self.cib_file = environment.get("CIB_file", "")
        """A file to use instead of the live cluster, or empty."""
        if self.cib_file:
            from clusterd.tools.cib_file import CibFile  # noqa: PLC0415  # Rarely used.

            self.api = CibFile(self.cib_file)
        self.lines: list[str] = []

    def read_options(self, options: "Options") -> "dict[str, str]":
        """Parse the arguments; `--version` prints the version and ends the tool."""
        found = options.read(self.arguments)
        if "version" in found:
            self.write_line(VERSION)
            raise ToolError(OK)
        return found

    def write_line(self, line: str) -> None:
        """Add a line to the output, which is printed when the tool exits."""
        self.lines.append(line)

    def node(self, name: "str | None") -> "str | None":
        """Resolve a node argument; None stands for the daemon's own node."""
        if name in (None, "", "localhost"):
            return self.environment.get(META + "on_node") or None
        return name

    def promotion_score(self, resource: str) -> str:
        """Return the promotion score attribute's name (PLC-110). Raises ToolError."""
        name = resource or self.environment.get("OCF_RESOURCE_INSTANCE", "")
        if not name:
            words = "-p/--promotion must be called from an OCF resource agent"
            raise ToolError(USAGE, words + " or with a resource ID specified")
        if self.environment.get(META + "globally_unique") == "true":
            return "master-" + name.replace(":", "-")  # Each instance has its own.
        return "master-" + name.partition(":")[0]


def parse_duration(text: str) -> float:
    """Parse a Pacemaker duration (`5`, `5s`, `500ms`, `1min`, `2h`) into seconds."""
    digits = text.strip().rstrip("abcdefghijklmnopqrstuvwxyz")
    unit = text.strip()[len(digits) :]
    factors = {"": 1.0, "s": 1.0, "sec": 1.0, "ms": 0.001, "m": 60.0, "min": 60.0}
    factors["h"] = factors["hr"] = 3600.0
    try:
        return float(digits) * factors[unit]
    except (ValueError, KeyError):
        raise ToolError(USAGE, f"Invalid duration: {text}") from None


def parse_period(text: str) -> float:
    """Parse an ISO 8601 duration such as `PT10M` or `P1DT12H` into seconds.

    A month counts as 30 days and a year as 365.
    """
    day = 86_400
    date_units = {"Y": 365 * day, "M": 30 * day, "W": 7 * day, "D": day}
    date, _, clock = text[1:].partition("T")
    total, is_valid = 0, text.startswith("P") and len(text) <= 64
    for part, units in ((date, date_units), (clock, {"H": 3600, "M": 60, "S": 1})):
        rest = part
        for unit, seconds in units.items():
            number, found, after = rest.partition(unit)
            if is_valid and found and number.isdecimal():
                total, rest = total + int(number) * seconds, after
        is_valid = is_valid and not rest
    if not is_valid or not total:
        raise ToolError(USAGE, f"Invalid ISO 8601 duration: {text} (example: PT10M)")
    return total
