"""The RabbitMQ node on this machine: its files, its tools, and what it says."""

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

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from clusterd.ocf.command import Result

RESPONSE_TIMEOUT = 5.0
"""Seconds a node may take to answer; a quarter of the operation's if that is less."""


class RabbitNode:
    """A node such as `rabbit@n1`, with its data below `datadir`.

    `programs` is the folder of RabbitMQ's own. They run as `user`, not as root,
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
            "LC_ALL": "C.UTF-8",  # Else the tools complain.
        }

    @property
    def has_data(self) -> bool:
        """Whether it has run before."""
        return os.path.isdir(self.directory)

    @property
    def uses_khepri(self) -> bool:
        """Whether it keeps its cluster in Khepri (RabbitMQ 4), no longer in Mnesia."""
        return os.path.isdir(f"{self.directory}/rabbitmq_metadata")

    def cluster(self) -> list[str]:
        """Return the nodes of its cluster, itself included; nothing if unknown.

        While it is down its data tells it, but not that of RabbitMQ 4.
        """
        try:
            with self._connected() as node:
                return _texts(_either(node, "list_members", "all"))
        except OSError:
            return parse_cluster(read_text(f"{self.directory}/cluster_nodes.config"))

    def join(self, others: "Sequence[str]") -> tuple[str, ...]:
        """Prepare to join one of them; return the arguments that the server needs."""
        for each in others:
            # Its data is lost: the others may still count it in, and would refuse it.
            done = self.ctl("forget_cluster_node", self.name, node=each)
            if done.status == 0 or "not_a_cluster_node" in done.output:
                break
        replace_file(self._joining, "")
        log_info(f"joins {', '.join(others)}")
        names = ",".join(f"'{each}'" for each in others)
        return "-rabbit", "cluster_nodes", f"{{[{names}],disc}}"

    def require_joined(self) -> None:
        """Raise Failed if it was to join the others and stands alone."""
        if os.path.exists(self._joining):
            if len(self.cluster()) < 2:
                raise Failed("it did not join the others")
            remove(self._joining)

    def grow_quorum_queues(self) -> None:
        """Take a replica of each quorum queue that has an even number of them.

        One is missing there since its name was forgotten, or another node was lost.
        Never fails, for the queues serve as they are.
        """
        try:
            done = self._run("rabbitmq-queues", self.name, "grow", self.name, "even")
            why = done.output[-300:] if done.status else ""
        except Failed as fault:
            why = str(fault)
        if why:
            log_warning(f"takes no replicas of quorum queues: {why}")

    def set_aside_unjoined(self) -> None:
        """Make room for another attempt, if it failed to join: only a new node can.

        Nothing is removed: somebody may have used it all the same.
        """
        try:
            self.require_joined()
        except Failed as fault:
            if self.has_data:
                changed = int(os.stat(self.directory).st_mtime)
                aside = f"{self.directory}.alone-{changed}"
                log_info(f"{fault}; what it has is kept in {aside}")
                rename_entry(self.directory, aside.rpartition("/")[2])
            remove(self._joining)

    def is_running(self) -> bool:
        """Tell whether RabbitMQ runs in its Erlang: it does not while it is paused.

        Raises OSError where it cannot be asked, such as by TLS among the nodes.
        """
        with self._connected() as node:
            return node.call("rabbit", "is_running") == "true"

    def health(self) -> Health:
        """Ask how it is, and its cluster. Raises Failed."""
        try:
            with self._connected() as node:
                return _health(node)
        except OSError as fault:  # Nodes may speak TLS.
            log_info(f"asks rabbitmqctl instead of {self.name}: {fault}")
        answer = self.ctl("cluster_status", "--formatter", "json")
        return parse_status(answer.output, self.name)

    def drain(self) -> None:
        """Let the others of its cluster take its clients and the lead of its queues.

        It takes no clients any more until its next start. Never fails.
        """
        try:
            with self._connected() as node:
                if len(_health(node).running) > 1:
                    node.call("rabbit_maintenance", "drain")
        except OSError as fault:
            log_warning(f"ends without handing over: {fault}")

    def ctl(self, *words: str, node: str = "") -> "Result":
        """Run `rabbitmqctl`, for `node` or this one. Raises Failed at the limit."""
        return self._run("rabbitmqctl", node or self.name, *words)

    def _run(self, program: str, node: str, *words: str) -> "Result":
        """Run a tool: it starts an Erlang, 1 s. Raises Failed at the limit."""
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
        """Return a connection to it. Raises OSError."""
        limit = min(RESPONSE_TIMEOUT, self._call.timeout / 4)
        cookie = read_text(self._cookie).strip()
        return ErlangNode(self.name, cookie=cookie, seconds=limit)


def _health(node: ErlangNode) -> Health:
    return Health(
        alarms=list(_alarms(node.call("rabbit_alarm", "get_alarms"))),
        running=_texts(_either(node, "list_running", "all_running")),
        split_from=_texts(node.call("rabbit_node_monitor", "partitions")),
    )


def _either(node: ErlangNode, new: str, old: str) -> object:
    """Ask for nodes by a function of RabbitMQ 3.12, or the one from before."""
    try:
        return node.call("rabbit_nodes", new)
    except ErlangError:
        return node.call("rabbit_nodes", old)


def _alarms(found: object) -> "Iterator[str]":
    """Name them: `{{resource_limit, memory, Node}, []}`, or another atom in front."""
    for alarm in found if isinstance(found, list) else ():
        what = alarm[0] if isinstance(alarm, tuple) else alarm
        yield f"{what[1]} on {what[2]}" if isinstance(what, tuple) else str(what)


def _texts(found: object) -> list[str]:
    return [str(each) for each in found] if isinstance(found, list) else []
