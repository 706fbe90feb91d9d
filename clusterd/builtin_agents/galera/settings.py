"""Ask MariaDB for the settings with which its server would start."""

# ruff: noqa: PTH110, PTH118, PTH120
# pathlib would cost every monitor 9 ms.
import os

from clusterd.builtin_agents.galera.data_directory import DataDirectory
from clusterd.builtin_agents.galera.election import first_error
from clusterd.ocf.faults import BadArguments, NotInstalled
from clusterd.ocf.which import find_program

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

FORMER_DATADIR = "/var/lib/mysql"
"""The default of the parameter, and the directory of all members before 0.6.0."""
GROUP_PORT = 4567
"""Galera's `base_port`, unless `wsrep_provider_options` sets it."""
_SST_PORT = 4444
_SUSPECT_TIMEOUT = 5.0
"""Galera's default of `evs.suspect_timeout`, in seconds."""
_PROVIDERS = (
    "/usr/lib/galera/libgalera_smm.so",
    "/usr/lib64/galera-4/libgalera_smm.so",
    "/usr/lib64/galera/libgalera_smm.so",
)
_NO_VALUE = "(No default value)"
_ALL_ADDRESSES = frozenset({"", "*", "0", "0.0.0.0", "::"})  # noqa: S104  # Only compared.


class Settings:
    """The server's options: parameters over option files over built-in defaults.

    Raises NotInstalled, or BadArguments if MariaDB rejects its options.
    """

    def __init__(
        self,
        binary: str,
        config: str,
        arguments: "Sequence[str]",
        *,
        seconds: float,
        remembered: "Callable[[str], str]" = lambda _: "",
    ) -> None:
        """`arguments` are the options that the resource's parameters set.

        `remembered` returns the value of a parameter that the server last ran with.
        """
        self._remembered = remembered
        self._datadir = ""
        program = find_program(binary)
        if program is None:
            raise NotInstalled(f"executable `{binary}` not found")
        self.program = program
        self.file_option = [f"--defaults-file={config}"] if config else []
        self._seconds = seconds
        status, output = self._run("--print-defaults")
        if status:
            why = output.strip().partition("\n")[0]
            raise BadArguments(f"MariaDB cannot read its option files: {why}")
        self._given = parse_options(arguments)
        words = output.rstrip().replace(" --", "\n--").splitlines()
        self.in_files = parse_options(words)
        """The options in the option files."""
        self.provider = self._find_provider()
        # Without `--skip-grant-tables`, this would open tables in the data directory.
        _, output = self._run(
            "--wsrep-on=ON",
            f"--wsrep-provider={self.provider}",
            *arguments,
            *("--skip-grant-tables", "--help", "--verbose"),
        )
        self._values = _parse_help(output)
        if "datadir" not in self._values:
            raise BadArguments(f"MariaDB rejects its options: {first_error(output)}")
        self._error = first_error(output) if "[ERROR]" in output else ""

    def value(self, name: str) -> str:
        """Return the value of an option such as `log-error`; empty if it has none."""
        return self._values.get(name, "")

    @property
    def configured_datadir(self) -> str:
        """The data directory according to the parameters and MariaDB."""
        return os.path.normpath(self.value("datadir"))

    @property
    def datadir(self) -> str:
        """The data directory to use. Raises BadArguments if that is ambiguous."""
        self._datadir = self._datadir or self._choose_datadir()
        return self._datadir

    @property
    def directories(self) -> list[str]:
        """The other directories in which a commit needs space; some may be empty."""
        return [
            self.value("innodb-data-home-dir"),
            self.value("innodb-log-group-home-dir"),
            os.path.dirname(self.value("log-bin")),
        ]

    def socket(self, default: str) -> str:
        """Return the path of the socket to use."""
        path = self.written("socket") or self._remembered("socket") or default
        return os.path.join(self.datadir, path)

    def check(self) -> None:
        """Raise BadArguments if MariaDB has reported an error in its options."""
        # It has not loaded the plugins of `INSTALL SONAME`, nor seen their options.
        is_unknown = (
            "unknown variable" in self._error or "unknown option" in self._error
        )
        if self._error and not (is_unknown and DataDirectory(self.datadir).has_plugins):
            raise BadArguments(f"MariaDB rejects its options: {self._error}")

    def written(self, name: str) -> str:
        """Return an option as a parameter or an option file sets it; else ""."""
        return self._given.get(name) or self.in_files.get(name, "")

    def ports(self, member_port: int) -> tuple[int, int, int]:
        """Return the ports for replication, incremental and full state transfers.

        `member_port` is the port in `members`, or 0.
        """
        options = self._provider_options
        base = _port_of(":" + options.get("base_port", "")) or member_port or GROUP_PORT
        return (
            member_port or _port_of(options.get("gmcast.listen_addr", "")) or base,
            _port_of(options.get("ist.recv_addr", "")) or base + 1,
            _port_of(self.value("wsrep-sst-receive-address")) or _SST_PORT,
        )

    @property
    def has_receive_address(self) -> bool:
        """Whether the options name an address for incoming state transfers."""
        is_named = self.value("wsrep-sst-receive-address").upper() not in ("", "AUTO")
        return is_named or "ist.recv_addr" in self._provider_options

    def binds_all_addresses(self, port: str) -> bool:
        """Tell whether the server would listen on `port` of all addresses."""
        addresses = {each.strip() for each in self.value("bind-address").split(",")}
        ports = (self.value("port"), self.value("extra-port"))
        return port in ports and not addresses.isdisjoint(_ALL_ADDRESSES)

    @property
    def suspect_timeout(self) -> float:
        """The seconds of silence after which Galera begins to evict a member."""
        seconds = parse_period(self._provider_options.get("evs.suspect_timeout", ""))
        return _SUSPECT_TIMEOUT if seconds is None else seconds

    def find_tool(self, name: str) -> str | None:
        """Return the path of a program, preferably from the server's installation."""
        home = self.value("basedir").rstrip("/")
        folders = (os.path.dirname(self.program), f"{home}/bin", f"{home}/scripts")
        found = (find_program(f"{folder}/{name}") for folder in folders)
        return next(filter(None, found), None) or find_program(name)

    @property
    def _provider_options(self) -> dict[str, str]:
        return {
            name.strip(): text.strip()
            for each in self.value("wsrep-provider-options").split(";")
            for name, _, text in [each.partition("=")]
        }

    def _choose_datadir(self) -> str:
        """Stay with the member's data, even if the option files now name another."""
        configured = self.configured_datadir
        if "datadir" in self._given:
            return configured
        remembered = self._remembered("datadir")
        # COMPAT(0.6.0): it remembered nothing, and kept the directory of 0.5.0.
        last, new = (
            DataDirectory(remembered or FORMER_DATADIR),
            DataDirectory(configured),
        )
        is_same = os.path.realpath(last.path) == os.path.realpath(configured)
        if is_same or not last.was_member or _is_copy(new, last):
            return configured
        if not remembered and new.has_data:
            raise BadArguments(
                f"MariaDB's data directory is {configured}, but {last.path} holds a"
                " Galera member's data too; set parameter `datadir` to the right one"
            )
        return last.path

    def _find_provider(self) -> str:
        name = "wsrep-provider"
        if name in self._given:
            candidates = [self._given[name]]
        else:
            in_files = self.in_files.get(name, "")
            candidates = [in_files, self._remembered("provider"), *_PROVIDERS]
        for path in candidates:
            if os.path.exists(path):
                return path
        missing = self._given.get(name, _PROVIDERS[0])
        raise NotInstalled(f"Galera library `{missing}` not found")

    def _run(self, *arguments: str) -> tuple[int, str]:
        from clusterd.ocf.command import run_command  # noqa: PLC0415  # 10 ms.

        argv = [self.program, *self.file_option, *arguments]
        result = run_command(argv, self._seconds)
        return result.status, result.output


def parse_options(words: "Sequence[str]") -> dict[str, str]:
    """Return the last value of each `--name=value`, by its name with hyphens."""
    return {
        name.replace("_", "-").removeprefix("loose-"): text
        for word in words
        if word.startswith("--")
        for name, _, text in [word[2:].partition("=")]
    }


def parse_period(text: str) -> float | None:
    """Return the seconds of a period such as `PT1M30S` or `2.5`; None if invalid."""
    import re  # noqa: PLC0415  # Not for monitors.

    number = r"(\d+(?:\.\d*)?|\.\d+)"
    if re.fullmatch(number, text):
        return float(text)
    match = re.fullmatch(rf"PT(?:{number}H)?(?:{number}M)?(?:{number}S)?", text)
    if match is None or not any(match.groups()):
        return None
    hours, minutes, seconds = map(float, match.groups("0"))
    return hours * 3600 + minutes * 60 + seconds


def _is_copy(copy: DataDirectory, original: DataDirectory) -> bool:
    """Tell whether both directories have the same commits, after a clean shutdown."""
    ours, theirs = copy.saved_position, original.saved_position
    if ours is None or theirs is None:
        return False
    return (ours.uuid, ours.seqno) == (theirs.uuid, theirs.seqno)


def _parse_help(output: str) -> dict[str, str]:
    """Parse the table of variables at the end of `mariadbd --help --verbose`."""
    table = output.partition("\n-----")[2].partition("\n\n")[0]
    return {
        name: text.strip().replace(_NO_VALUE, "")
        for line in table.splitlines()[1:]
        for name, _, text in [line.partition(" ")]
    }


def _port_of(address: str) -> int:
    """Return the port of `HOST:PORT` or `[HOST]:PORT`; 0 if there is none."""
    _, colon, port = address.rpartition("]")[2].rpartition(":")
    return int(port) if colon and port.isdecimal() else 0
