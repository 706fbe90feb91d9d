"""Query and control the local RabbitMQ node through Erlang RPC and `rabbitmqctl`."""

# ruff: noqa: PTH110, PTH112, PTH116
# pathlib would cost every monitor 9 ms.
import os

from clusterd.builtin_agents.rabbitmq.clustering import (
    Health,
    parse_cluster,
    parse_status,
)
from clusterd.builtin_agents.rabbitmq.erlang import ErlangError, ErlangNode
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.process import read_text, remove
from clusterd.ocf.safe_files import rename_entry, replace_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from clusterd.ocf.command import Result

RESPONSE_TIMEOUT = 5.0
"""Seconds to wait for a node, capped at a quarter of the operation timeout."""


class RabbitNode:
    """A node such as `rabbit@n1`, with its data below `datadir`.

    `programs` is the directory of RabbitMQ's tools. They run as `user`, not as root,
    because they read and write files in `datadir`, which that account controls.
    """

    def __init__(
        self, call: Call, name: str, *, datadir: str, programs: str, user: str = ""
    ) -> None:
        self._user = user
        self._call = call
        self.name = name
        self.directory = f"{datadir}/mnesia/{name}"
        self._joining = f"{self.directory}.joining"
        self._cookie = f"{datadir}/.erlang.cookie"
        self._programs = programs
        self.environment = {
            "HOME": datadir,
            "RABBITMQ_NODENAME": name,
            "RABBITMQ_USE_LONGNAME": "true" if "." in name else "false",
            "RABBITMQ_MNESIA_BASE": f"{datadir}/mnesia",
            "LC_ALL": "C.UTF-8",  # The tools warn about other locales.
        }

    @property
    def has_data(self) -> bool:
        """Whether the node has run before."""
        return os.path.isdir(self.directory)

    @property
    def uses_khepri(self) -> bool:
        """Whether the metadata store is Khepri (RabbitMQ 4) instead of Mnesia."""
        return "khepri_db" in read_text(f"{self.directory}-feature_flags")

    def cluster(self) -> list[str]:
        """Return the nodes of its cluster, including itself; empty if unknown.

        For a stopped node they are read from a file, which RabbitMQ 4 does not have.
        """
        try:
            with self._connected() as node:
                return _texts(_list_nodes(node, "list_members", "all"))
        except OSError:
            return parse_cluster(read_text(f"{self.directory}/cluster_nodes.config"))

    def join(self, others: "Sequence[str]") -> tuple[str, ...]:
        """Prepare to join one of `others`; return the extra server arguments."""
        for each in others:
            # This node lost its data; the others would reject it while they list it as
            # a member.
            done = self.ctl("forget_cluster_node", self.name, node=each)
            if done.status == 0:
                log_warning(f"removed the former {self.name} from the RabbitMQ cluster")
            if done.status == 0 or "not_a_cluster_node" in done.output:
                break
        replace_file(self._joining, "")
        log_info(f"joining {', '.join(others)}")
        names = ",".join(f"'{each}'" for each in others)
        return "-rabbit", "cluster_nodes", f"{{[{names}],disc}}"

    def require_joined(self) -> None:
        """Raise Failed if the node should have joined a cluster but is alone."""
        if os.path.exists(self._joining):
            if len(self.cluster()) < 2:
                raise Failed("the node did not join the RabbitMQ cluster")
            remove(self._joining)

    def grow_quorum_queues(self, members: int) -> None:
        """Add a local replica to the quorum queues that lack one.

        An even replica count means that a node was forgotten. With up to three
        `members`, every queue needs this node, also one that was declared while the
        first node was alone. A failure is only logged, because the queues still work.
        """
        queues = "all" if members <= 3 else "even"
        try:
            done = self._run("rabbitmq-queues", self.name, "grow", self.name, queues)
            why = done.output[-300:] if done.status else ""
        except Failed as error:
            why = str(error)
        if why:
            log_warning(f"cannot add quorum queue replicas: {why}")

    def set_aside_unjoined(self) -> None:
        """Move the data aside after a failed join; only a blank node can retry.

        The data is kept because clients may have used the node meanwhile.
        """
        try:
            self.require_joined()
        except Failed as error:
            if self.has_data:
                changed = int(os.stat(self.directory).st_mtime)
                aside = f"{self.directory}.alone-{changed}"
                log_info(f"{error}; moving its data directory to {aside}")
                rename_entry(self.directory, aside.rpartition("/")[2])
            remove(self._joining)

    def is_running(self) -> bool:
        """Return whether the `rabbit` application runs; false while it is paused.

        Raises OSError if the RPC fails, for example with TLS between the nodes.
        """
        with self._connected() as node:
            return node.call("rabbit", "is_running") == "true"

    def health(self) -> Health:
        """Return the node's alarms and cluster status. Raises Failed."""
        try:
            with self._connected() as node:
                return _health(node)
        except OSError as error:  # The nodes may use TLS.
            log_info(f"RPC to {self.name} failed, using rabbitmqctl: {error}")
        result = self.ctl("cluster_status", "--formatter", "json")
        return parse_status(result.output, self.name)

    def drain(self) -> None:
        """Move clients and queue leadership to the other nodes, if there are any.

        The node accepts no clients until it restarts. A failure is only logged.
        """
        try:
            with self._connected() as node:
                if len(_health(node).running) > 1:
                    node.call("rabbit_maintenance", "drain")
        except OSError as error:
            log_warning(f"stopping RabbitMQ without draining it first: {error}")

    def ctl(self, *words: str, node: str = "") -> "Result":
        """Run `rabbitmqctl` for `node`, by default this one.

        Raises Failed on timeout.
        """
        return self._run("rabbitmqctl", node or self.name, *words)

    def _run(self, program: str, node: str, *words: str) -> "Result":
        """Run a RabbitMQ tool, which takes about 1 s. Raises Failed on timeout."""
        from clusterd.ocf.command import run_command  # noqa: PLC0415  # 10 ms.
        from clusterd.ocf.launch import owner  # noqa: PLC0415  # As above.

        environment = {"PATH": os.environ.get("PATH", ""), **self.environment}
        names = ["--longnames"] if "." in self.name else []
        argv = [f"{self._programs}/{program}", "-q", "-n", node, *names]
        limit = self._call.remaining(reserve=2.0)
        return run_command(
            [*argv, *words], limit, environment=environment, account=owner(self._user)
        )

    def _connected(self) -> ErlangNode:
        """Open an RPC connection to the node. Raises OSError."""
        limit = min(RESPONSE_TIMEOUT, self._call.timeout / 4)
        cookie = read_text(self._cookie).strip()
        return ErlangNode(self.name, cookie=cookie, seconds=limit)


def _health(node: ErlangNode) -> Health:
    return Health(
        alarms=list(_alarms(node.call("rabbit_alarm", "get_alarms"))),
        running=_texts(_list_nodes(node, "list_running", "all_running")),
        split_from=_texts(node.call("rabbit_node_monitor", "partitions")),
    )


def _list_nodes(node: ErlangNode, new: str, old: str) -> object:
    """Call the RabbitMQ 3.12 function `new`, falling back to `old`."""
    try:
        return node.call("rabbit_nodes", new)
    except ErlangError:
        return node.call("rabbit_nodes", old)


def _alarms(found: object) -> "Iterator[str]":
    """Format alarms: `{{resource_limit, memory, Node}, []}` or `{Atom, _}`."""
    for alarm in found if isinstance(found, list) else ():
        what = alarm[0] if isinstance(alarm, tuple) else alarm
        yield f"{what[1]} on {what[2]}" if isinstance(what, tuple) else str(what)


def _texts(found: object) -> list[str]:
    return [str(each) for each in found] if isinstance(found, list) else []
