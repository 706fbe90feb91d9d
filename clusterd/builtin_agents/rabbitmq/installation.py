"""Ask an installation of RabbitMQ for its settings, without starting a node."""

# ruff: noqa: PTH120
# The agent avoids pathlib.
import binascii
import os

from clusterd.builtin_agents.rabbitmq.expressions import STORED_QUEUES
from clusterd.ocf.command import Result, run_command
from clusterd.ocf.faults import BadArguments, Failed, NotInstalled
from clusterd.ocf.journal import log_warning
from clusterd.ocf.launch import owner

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping

    from clusterd.ocf.call import Call

_MARK = "clusterd-answer:"
"""Begins the lines that are meant for the agent; `rabbitmq-env.conf` may print too."""
_REFUSED = "refused: "
_VARIABLES = (
    *("MNESIA_BASE", "MNESIA_DIR", "LOG_BASE"),
    *("ERL_EPMD_PORT", "ERL_EPMD_ADDRESS"),
)
_ONLY_ERLANG = {"RABBITMQ_NODE_ONLY": "true", "ERL_CRASH_DUMP_SECONDS": "0"}
_LOAD_CONFIGURATION = f"""
Key = cluster_partition_handling,
try
    application:load(rabbit),
    [application:unset_env(rabbit, Key)
        || {{ok, ignore}} <- [application:get_env(rabbit, Key)]],
    rabbit_prelaunch_conf:setup(rabbit_env:get_context()),
    io:format("~n{_MARK}~0p~n", [application:get_env(rabbit, Key)])
catch
    throw:Error -> logger_std_h:filesync(default),
        io:format("~n{_MARK}{_REFUSED}~0p~n", [Error]);
    _:_ -> unknown
end,
halt()
"""
"""Prints the strategy for partitions, or `undefined` if none is configured."""


class Installation:
    """RabbitMQ's programs in the directory `programs`, which run as `user`."""

    def __init__(self, call: "Call", programs: str, user: str) -> None:
        """Raise NotInstalled or BadArguments if a program or the user is missing."""
        for name in ("rabbitmq-server", "rabbitmqctl"):
            if not os.access(f"{programs}/{name}", os.X_OK):
                raise NotInstalled(f"executable `{programs}/{name}` not found")
        self._call = call
        self._server = f"{programs}/rabbitmq-server"
        self._user = user
        self._account = owner(user)

    def variables(self, environment: "Mapping[str, str]") -> dict[str, str]:
        """Return what `environment` and `rabbitmq-env.conf` set, without `RABBITMQ_`.

        RabbitMQ's script `rabbitmq-env` finds and reads that file. The result is empty
        if `rabbitmq-server` is a wrapper without that script.
        """
        script = f"{os.path.dirname(os.path.realpath(self._server))}/rabbitmq-env"
        lines = [f'echo "{_MARK}{e}=${{RABBITMQ_{e}:-${e}}}"' for e in _VARIABLES]
        program = "\n".join(['. "$0"', "echo", *lines])
        if not os.access(script, os.R_OK):
            return {}
        done = self._run(["sh", "-c", program, script], environment)
        if not (answers := _answers(done)):
            raise BadArguments(f"cannot read `rabbitmq-env.conf`: {_tail(done.output)}")
        pairs = (each.partition("=") for each in answers)
        return {name: value for name, _, value in pairs if value}

    def require_valid_configuration(self, environment: "Mapping[str, str]") -> None:
        """Raise BadArguments if RabbitMQ refuses its configuration."""
        done = self._load_configuration(environment)
        if any(each.startswith(_REFUSED) for each in _answers(done)):
            raise BadArguments(
                f"RabbitMQ refuses its configuration: {_errors(done.output)}"
            )
        if done.status:
            raise NotInstalled(f"`{self._server}` fails: {_tail(done.output)}")

    def ignores_partitions_by_default(self, environment: "Mapping[str, str]") -> bool:
        """Return whether the configuration is known to set no strategy."""
        return _answers(self._load_configuration(environment)) == ["undefined"]

    def _load_configuration(self, environment: "Mapping[str, str]") -> Result:
        """Let an Erlang VM load RabbitMQ's configuration, without starting a node."""
        argv = [self._server, "-eval", " ".join(_LOAD_CONFIGURATION.split())]
        try:
            return self._run(argv, {**environment, **_ONLY_ERLANG})
        except Failed as error:  # A busy host.
            log_warning(f"cannot read RabbitMQ's configuration: {error}")
            return Result(0, "")

    def stored_queues(self, directory: str, environment: "Mapping[str, str]") -> str:
        """Return the JSON of a stopped node's durable queues. Raises Failed."""
        import tempfile  # noqa: PLC0415  # Only after a partition or a power failure.

        name = environment["RABBITMQ_NODENAME"]
        program = f"""
            try io:format("~n{_MARK}~s~n", [base64:encode(begin {STORED_QUEUES} end)])
            catch _:Error -> io:format("~0p~n", [Error]) end, halt()
        """
        argv = [
            *(self._server, "-name" if "." in name else "-sname", name),
            *("-dist_listen", "false", "-start_epmd", "false", "-setcookie", "none"),
            *("-eval", " ".join(program.split())),
        ]
        with tempfile.TemporaryDirectory(prefix="clusterd-rabbitmq-") as copy:
            if self._account is not None:
                os.chown(copy, *self._account[1:])
            paths = {"CLUSTERD_DATA": directory, "CLUSTERD_COPY": copy}
            done = self._run(argv, {**environment, **_ONLY_ERLANG, **paths})
        if not (answers := _answers(done)):
            raise Failed(f"cannot read the queues in {directory}: {_tail(done.output)}")
        return binascii.a2b_base64(answers[0]).decode()

    def require_writable(self, directory: str) -> None:
        """Raise BadArguments if the user cannot write to an existing directory."""
        is_present = os.access(directory, os.F_OK)
        if is_present and self._run(["test", "-w", directory], {}).status:
            raise BadArguments(f"user `{self._user}` cannot write to {directory}")

    def _run(self, argv: list[str], environment: "Mapping[str, str]") -> Result:
        return run_command(
            argv,
            self._call.remaining(reserve=2.0),
            environment={"PATH": os.environ.get("PATH", ""), **environment},
            account=self._account,
        )


def _answers(done: Result) -> list[str]:
    lines = done.output.splitlines()
    return [each.removeprefix(_MARK) for each in lines if each.startswith(_MARK)]


def _errors(output: str) -> str:
    """Return the start of the errors that RabbitMQ has logged, as one line."""
    lines = [each for each in output.splitlines() if not each.startswith("=")]
    return " ".join(" ".join(lines).replace(_MARK, "").split())[:400]


def _tail(output: str) -> str:
    return " ".join(output.split())[-300:]
