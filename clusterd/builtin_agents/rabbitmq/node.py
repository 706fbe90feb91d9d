"""Query and control the local RabbitMQ node through Erlang RPC and `rabbitmqctl`."""

# ruff: noqa: PTH110, PTH112, PTH116, PTH208
# pathlib would cost every monitor 9 ms.
import os
import time
from contextlib import suppress

from clusterd.builtin_agents.rabbitmq import expressions
from clusterd.builtin_agents.rabbitmq.clustering import (
    Health,
    parse_cluster,
    parse_status,
)
from clusterd.builtin_agents.rabbitmq.erlang import (
    EPMD_PORT,
    ErlangError,
    ErlangNode,
    PortError,
    connect_to_node,
)
from clusterd.builtin_agents.rabbitmq.sides import Side, parse_side
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.process import read_text, remove
from clusterd.ocf.safe_files import rename_entry, replace_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from clusterd.ocf.command import Result

RESPONSE_TIMEOUT = 5.0
"""Seconds to wait for a node, capped at a quarter of the operation timeout."""
_PORT_TIMEOUT = 2.0
"""Seconds for a test of another node's ports; enough for a repeated SYN."""


class RabbitNode:
    """A node such as `rabbit@n1`, with its data below `datadir`.

    `programs` is the directory of RabbitMQ's tools. They run as `user`, not as root,
    because they read and write files in `datadir`, which that account controls.
    `variables` are those of `Installation.variables`; they can put the data elsewhere.
    """

    def __init__(
        self,
        call: Call,
        name: str,
        *,
        datadir: str,
        programs: str,
        user: str = "",
        variables: "Mapping[str, str] | None" = None,
    ) -> None:
        variables = variables or {}
        base = variables.get("MNESIA_BASE", f"{datadir}/mnesia")
        self._user = user
        self._call = call
        self.name = name
        self.base = base
        self.directory = variables.get("MNESIA_DIR", f"{base}/{name}").rstrip("/")
        self._joining = f"{self.directory}.joining"
        self._cookie = f"{datadir}/.erlang.cookie"
        self._epmd_port = int(variables.get("ERL_EPMD_PORT", EPMD_PORT))
        self._programs = programs
        self._feature_flags = f"{base}/{name}-feature_flags"
        self.environment = {
            "HOME": datadir,
            "RABBITMQ_NODENAME": name,
            "RABBITMQ_USE_LONGNAME": "true" if "." in name else "false",
            "RABBITMQ_MNESIA_BASE": base,
            "LC_ALL": "C.UTF-8",  # The tools warn about other locales.
        }
        if "MNESIA_DIR" in variables:
            self.environment["RABBITMQ_MNESIA_DIR"] = self.directory
        self.force_load = f"{self.directory}/force_load"
        """The file with which the next boot uses this node's own Mnesia tables."""

    @property
    def has_data(self) -> bool:
        """Whether the node has run before; an empty mount point does not count."""
        entries = os.listdir(self.directory) if os.path.isdir(self.directory) else []
        return any(each != "lost+found" for each in entries)

    @property
    def is_in_memory(self) -> bool:
        """Whether the data directory is on a file system that a reboot empties."""
        try:
            device = os.stat(self.directory).st_dev
        except OSError:
            return False
        number = f"{os.major(device)}:{os.minor(device)}"
        return any(
            line.split()[2] == number and (" - tmpfs " in line or " - ramfs " in line)
            for line in read_text("/proc/self/mountinfo").splitlines()
        )

    @property
    def uses_khepri(self) -> bool:
        """Whether the metadata store is Khepri (RabbitMQ 4) instead of Mnesia."""
        lacks_mnesia = not os.path.exists(f"{self.directory}/schema.DAT")
        is_enabled = "khepri_db" in read_text(self._feature_flags)
        return is_enabled or (lacks_mnesia and self.has_data)

    def cluster(self) -> list[str]:
        """Return the nodes of its cluster, including itself; empty if unknown.

        For a stopped node they are read from a file, which RabbitMQ 4 does not have.
        """
        try:
            with self._connected() as node:
                return _texts(_list_nodes(node, "list_members", "all"))
        except OSError:
            return parse_cluster(read_text(f"{self.directory}/cluster_nodes.config"))

    def ran_with(self) -> list[str]:
        """Return the nodes that were running when this one ended; empty if unknown.

        RabbitMQ rewrites that file whenever a node comes or goes, so it is also right
        after a crash. With Khepri, it is not kept up to date.
        """
        if self.uses_khepri:
            return []
        return parse_cluster(read_text(f"{self.directory}/nodes_running_at_shutdown"))

    def side(self, node: str = "") -> Side:
        """Ask `node`, by default this one, about its cluster. Raises OSError."""
        try:
            return parse_side(self._evaluate(expressions.SIDE, node))
        except ValueError as error:
            raise ErlangError(str(error)) from None

    def join(self, sides: "Mapping[str, Side]") -> tuple[str, ...]:
        """Prepare a blank node to join those nodes; return the server's arguments."""
        # The others would reject it while they list it as a member.
        for each in (name for name in sides if self.name in sides[name].members):
            if self.ctl("forget_cluster_node", self.name, node=each).status == 0:
                log_warning(
                    f"removed the former {self.name} from the RabbitMQ cluster:"
                    f" {self.directory} is empty, and no queue needs its data"
                )
                break
        try:
            shrink, peer = expressions.shrink_streams(self.name), next(iter(sides))
            self._evaluate(shrink, peer, seconds=self._call.remaining() / 4)
        except OSError as error:
            log_warning(f"cannot remove the former replicas of streams: {error}")
        replace_file(self._joining, "")
        log_info(f"joining {', '.join(sides)}")
        names = ",".join(f"'{each}'" for each in sides)
        return "-rabbit", "cluster_nodes", f"{{[{names}],disc}}"

    def require_joined(self) -> None:
        """Raise Failed if the node should have joined a cluster, and is known alone."""
        if os.path.exists(self._joining) and (cluster := self.cluster()):
            if len(cluster) < 2:
                raise Failed("the node did not join the RabbitMQ cluster")
            remove(self._joining)

    def grow_queues(self, members: int) -> None:
        """Add a local replica to the quorum queues and streams that lack one.

        An even replica count means that a node was forgotten. With up to three
        `members`, every queue needs this node, also one that was declared while the
        first node was alone. A failure is only logged, because the queues still work.
        """
        import json  # noqa: PLC0415  # Not for monitors.

        is_for_all = members <= 3
        try:
            which = "all" if is_for_all else "even"
            done = self._run("rabbitmq-queues", self.name, "grow", self.name, which)
            if done.status:
                log_warning(f"cannot add quorum queue replicas: {done.output[-300:]}")
            growth = expressions.grow_streams(is_for_all=is_for_all)
            result = self._evaluate(growth, seconds=self._call.remaining() / 2)
            for each in json.loads(result)["failed"]:
                log_warning(f"cannot add a replica of stream {each}")
        except (Failed, OSError, ValueError) as error:
            log_warning(f"cannot add replicas of queues: {error}")

    def set_aside_unjoined(self, others: "Sequence[str]") -> None:
        """Move the data aside after a failed join; only a blank node can retry.

        The data is kept because clients may have used the node meanwhile. If its files
        do not say whether it has joined, the nodes `others` are asked.
        """
        if not os.path.exists(self._joining):
            return
        if self.has_data:
            has_joined = self._has_joined(others)
            if has_joined is None:
                return
            if not has_joined:
                changed = int(os.stat(self.directory).st_mtime)
                aside = f"{self.directory}.alone-{changed}"
                log_info(f"the node did not join; moving its data directory to {aside}")
                rename_entry(self.directory, aside.rpartition("/")[2])
        remove(self._joining)

    def _has_joined(self, others: "Sequence[str]") -> bool | None:
        if cluster := self.cluster():
            return len(cluster) > 1
        for each in others:
            with suppress(OSError):
                if members := self.side(each).members:
                    return self.name in members
        return None

    def is_running(self) -> bool:
        """Return whether the `rabbit` application runs. Raises OSError."""
        return self.health().is_running

    def health(self) -> Health:
        """Return the node's view of itself and of its cluster. Raises OSError."""
        try:
            return parse_status(self._evaluate(expressions.HEALTH), self.name)
        except Failed as error:
            raise ErlangError(str(error)) from None

    def blocked_port(self, other: str) -> str:
        """Name a port of the node `other` that cannot be reached from here, if any."""
        if self._call.remaining() < 3 * _PORT_TIMEOUT:
            return ""
        try:
            until = time.monotonic() + _PORT_TIMEOUT
            connect_to_node(other, self._epmd_port, until).close()
        except PortError as error:
            # A host without a broker has no `epmd`, as during its maintenance.
            is_stopped = error.is_refused and error.port == self._epmd_port
            return "" if is_stopped else str(error)
        except OSError:
            return ""
        return ""

    def columns(self) -> dict[str, str]:
        """Return the node's columns for `resource show`. Raises OSError."""
        import json  # noqa: PLC0415  # Only for a running node.

        pairs = json.loads(self._evaluate(expressions.COLUMNS))
        return {name: str(value) for name, value in pairs}

    def drain(self) -> None:
        """Move clients and queue leadership to the other nodes, if there are any.

        The node accepts no clients until it restarts. A failure is only logged.
        """
        try:
            if len(self.health().running) > 1:
                self._evaluate('rabbit_maintenance:drain(), <<"{}">>')
        except OSError as error:
            log_warning(f"stopping RabbitMQ without draining it first: {error}")

    def ctl(self, *words: str, node: str = "") -> "Result":
        """Run `rabbitmqctl` for `node`, by default this one.

        Raises Failed on timeout.
        """
        return self._run("rabbitmqctl", node or self.name, *words)

    def _evaluate(
        self, expression: str, node: str = "", *, seconds: float = RESPONSE_TIMEOUT
    ) -> str:
        """Return the JSON that `node`, or else this one, computes. Raises OSError."""
        try:
            connection = self._connected(node, seconds)
        except (ErlangError, ConnectionResetError) as error:  # The nodes may use TLS.
            log_info(f"RPC failed, using rabbitmqctl: {error}")
        else:
            with connection:
                return str(connection.evaluate(expression))
        printing = f'io:format("~ts~n", [begin {expression} end]).'
        try:
            done = self._run(
                "rabbitmqctl", node or self.name, "eval", printing, share=0.5
            )
        except Failed as error:
            raise TimeoutError(str(error)) from None
        lines = [
            each for each in done.output.splitlines() if each.startswith(("{", "[["))
        ]
        if done.status or not lines:
            raise ErlangError(" ".join(done.output.split())[:200])
        return lines[-1]

    def _run(
        self, program: str, node: str, *words: str, share: float = 1.0
    ) -> "Result":
        """Run a RabbitMQ tool, which takes about 1 s.

        Raises Failed after the `share` of the operation's remaining time.
        """
        from clusterd.ocf.command import run_command  # noqa: PLC0415  # 10 ms.
        from clusterd.ocf.launch import owner  # noqa: PLC0415  # As above.

        environment = {"PATH": os.environ.get("PATH", ""), **self.environment}
        names = ["--longnames"] if "." in self.name else []
        argv = [f"{self._programs}/{program}", "-q", "-n", node, *names]
        limit = share * self._call.remaining(reserve=2.0)
        return run_command(
            [*argv, *words], limit, environment=environment, account=owner(self._user)
        )

    def _connected(
        self, node: str = "", seconds: float = RESPONSE_TIMEOUT
    ) -> ErlangNode:
        """Open an RPC connection to `node`, by default this one. Raises OSError."""
        # A series of queries that time out must leave time to report that.
        limit = min(seconds, self._call.timeout / 4, self._call.remaining() / 2)
        cookie = read_text(self._cookie).strip()
        return ErlangNode(
            node or self.name, cookie=cookie, seconds=limit, epmd_port=self._epmd_port
        )


def _list_nodes(node: ErlangNode, new: str, old: str) -> object:
    """Call the RabbitMQ 3.12 function `new`, falling back to `old`."""
    try:
        return node.call("rabbit_nodes", new)
    except ErlangError:
        return node.call("rabbit_nodes", old)


def _texts(found: object) -> list[str]:
    return [str(each) for each in found] if isinstance(found, list) else []
