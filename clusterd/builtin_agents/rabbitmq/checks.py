"""Check whether the local RabbitMQ node does its work, and grade what is wrong."""

import os
import time
from contextlib import suppress

from clusterd.builtin_agents.rabbitmq.clustering import (
    Health,
    describe_lost_majority,
    describe_partition,
)
from clusterd.builtin_agents.rabbitmq.erlang import PortError
from clusterd.builtin_agents.rabbitmq.node import RESPONSE_TIMEOUT, RabbitNode
from clusterd.builtin_agents.rabbitmq.sides import (
    Side,
    dropped_queues,
    must_give_way,
    name_some,
)
from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.connection import connect
from clusterd.ocf.disk import find_io_outage, nearly_full
from clusterd.ocf.faults import IN_PROGRESS, NOT_SERVING
from clusterd.ocf.process import read_text, remove
from clusterd.ocf.recovery import Outage
from clusterd.ocf.service import Service

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Sequence

    Serving = Callable[[Sequence[str]], dict[str, str]]
    """Returns the members that serve outside the given nodes, each with its node."""

HELLO = b"AMQP\0\0\x09\x01"
METHOD = b"\x01"
"""First byte of the broker's response: the type of a method frame."""
_LOOPBACK = {"0.0.0.0": ("127.0.0.1",), "::": ("127.0.0.1", "::1")}  # noqa: S104  # No bind.
_ALARM_STEPS = {
    "memory": "; consume or purge queues there, or raise `vm_memory_high_watermark`",
    "disk": "; free disk space there until it exceeds `disk_free_limit`",
}
_ROOM_TO_START = 50_000_000
"""Free bytes that a restart needs: the default of `disk_free_limit`."""
_OPEN_PORT = "; allow that port in the firewalls of all members"
_PAUSED = (
    "RabbitMQ has paused this node because of a network partition, or until a majority"
    " of its nodes runs"
)


class Examination:
    """One look at a running node.

    `listen` is the listener to test if RabbitMQ names none, or if it `is_fixed`.
    `health` is None if the node did not respond to the query. `outage` sets the facts
    for `Recovery`: `helps_to_restart`, and the RabbitMQ nodes that are `successors`.
    """

    def __init__(
        self, call: Call, node: RabbitNode, listen: str, *, is_fixed: bool
    ) -> None:
        self._call = call
        self._node = node
        self._listen = listen
        self._is_fixed = is_fixed
        self._previous = read_text(call.file("findings")).splitlines()
        self._findings: list[str] = []
        self._query_error = ""
        self._is_query_dropped = False
        self._is_listener_closed = False
        self._is_refusing = False
        self._unshared: Sequence[str] = ()
        self._service = Service(call)
        self.helps_to_restart = False
        self.successors: Sequence[str] = ()
        self.health: Health | None = None
        try:
            self.health = node.health()
        except OSError as error:
            self._query_error = str(error)
            self._is_query_dropped = isinstance(error, PortError) and error.is_timeout

    @property
    def is_paused(self) -> bool:
        """Whether RabbitMQ has paused the node; it resumes it by itself."""
        return self.health is not None and self.health.is_paused

    def refusal(self) -> str:
        """Return why the node accepts no clients; empty if it does."""
        health, path = self.health, self._call.file("listener")
        if health is not None and not health.is_running:
            return (
                _PAUSED if health.is_paused else "the rabbit application is not running"
            )
        listener = f"amqp {self._listen}"
        listed = health.amqp_listeners if health is not None else ()
        if not self._is_fixed and not listed:
            listener = read_text(path) or listener
        elif not self._is_fixed:
            if not (on_tcp := [each for each in listed if each[1]]):
                return ""
            listener = "{} {}:{}".format(*on_tcp[0])
            if listener != read_text(path):
                write_file(path, listener)
        protocol, _, address = listener.partition(" ")
        if health is None and protocol != "amqp":
            return f"{self._node.name} does not respond: {self._query_error}"
        return self._test_listener(address, shakes_hands=health is None)

    def outage(self, names: "Sequence[str]") -> Outage | None:
        """Return why clients cannot work, unless `warnings` has it.

        `names` are the nodes of all members.
        """
        if self.is_paused:
            return None
        others = [each for each in names if each != self._node.name]
        found = self._broker_outage(names, others)
        seconds = min(RESPONSE_TIMEOUT, self._call.remaining() / 3)
        if disk := find_io_outage(self._call, self._node.directory, seconds):
            # No start could work on this disk. If it hangs, no stop could either.
            self.helps_to_restart = False
            running = self.health.running if self.health is not None else ()
            self.successors = [each for each in others if each in running]
            return disk
        if found is not None and not _has_room(self._node.directory):
            self.helps_to_restart, self.successors = False, ()
        return found

    def warnings(self, serving: "Serving") -> "Iterator[str]":
        """Yield the problems that a restart would not solve; call `outage` first."""
        health = self.health
        if self.is_paused:
            yield NOT_SERVING + _PAUSED
        elif health is None and not self._is_refusing:
            why = self._query_error + (_OPEN_PORT if self._is_query_dropped else "")
            if self._is_listener_closed:
                yield f"{NOT_SERVING}RabbitMQ refuses clients, and its monitor {why}"
            elif self._lasts("no response"):
                yield f"RabbitMQ accepts clients, but its state is unknown: {why}"
        elif health is not None and health.is_running:
            yield from self._cluster_warnings(health, serving)
            if stopped := self._stopped_since_start() & set(health.stopped_vhosts):
                yield f"{NOT_SERVING}{_describe_vhosts(stopped)}; see RabbitMQ's log"
            elif not health.stopped_logs:
                yield from self._stopped_replicas(health)
        if not self._is_query_dropped and not self._is_refusing:
            yield from self._blocked_peers(serving)
        if warning := nearly_full(self._node.directory):
            yield warning

    def record_start(self) -> None:
        """Remember the virtual hosts that this start has failed to bring up."""
        stopped = self.health.stopped_vhosts if self.health is not None else ()
        write_file(self._call.file("stopped-vhosts"), "\n".join(stopped))
        remove(self._call.file("findings"))

    def record_findings(self) -> None:
        """Let the next monitor know what this one has found."""
        if self._findings != self._previous:
            write_file(self._call.file("findings"), "\n".join(self._findings))

    def _broker_outage(
        self, names: "Sequence[str]", others: "Sequence[str]"
    ) -> Outage | None:
        health = self.health
        self._service.suspension()  # The look that the next one compares with.
        problem = self.refusal()
        if self._is_query_dropped and self._is_listener_closed:
            return None  # The same firewall rule may have made RabbitMQ pause the node.
        if problem:
            self._is_refusing = True
            return self._grade_refusal(problem, others)
        if health is None:
            return None
        if self._must_rejoin(health, names):
            return Outage(describe_partition(health), is_certain=True)
        # A virtual host is also stopped while it is being added or deleted.
        stopped = [e for e in health.stopped_vhosts if self._lasts(f"vhost {e}")]
        if restartable := set(stopped) - self._stopped_since_start():
            self.helps_to_restart = True
            why = f"{_describe_vhosts(restartable)}; run `rabbitmqctl restart_vhost`"
            return Outage(why, is_certain=not health.has_clients)
        if health.stopped_logs:
            self.helps_to_restart = True
            why = (
                f"the Raft log of {' and '.join(health.stopped_logs)} has stopped on"
                " this node; free disk space if it is short, then restart RabbitMQ here"
            )
            return Outage(why, is_certain=not health.has_running_queues)
        return None

    def _grade_refusal(self, problem: str, others: "Sequence[str]") -> Outage:
        """Look for direct evidence that a node which accepts no clients does no work.

        With a slow disk, too little CPU, or all connections in use, it still serves the
        clients that it has.
        """
        health = self.health
        if health is not None:
            self.helps_to_restart = not health.is_running or self._is_listener_closed
            return Outage(problem, is_certain=self.helps_to_restart)
        if suspension := self._service.suspension():
            self.helps_to_restart = True
            return Outage(suspension, is_certain=True)
        sides = self._sides(others)
        if sides and all(self._node.name not in e.running for e in sides.values()):
            self.successors = list(sides)
            why = f"{problem}, and the other nodes have lost contact with it"
            return Outage(why, is_certain=True)
        return Outage(problem)

    def _must_rejoin(self, health: Health, names: "Sequence[str]") -> bool:
        """Return whether a restart should end a partition, and would drop no queue."""
        if not (others := self._sides(health.split_from)):
            return False
        try:
            own = self._node.side()
        except OSError:
            return False
        winners = {k: e for k, e in others.items() if must_give_way(own, e, names)}
        dropped = (dropped_queues(own.queues, each) for each in winners.values())
        self._unshared = sorted({name for each in dropped for name in each})
        self.successors = () if self._unshared else list(winners)
        return bool(self.successors)

    def _sides(self, nodes: "Sequence[str]") -> dict[str, Side]:
        """Return the views of those nodes that respond and run."""
        sides = {}
        for each in nodes:
            with suppress(OSError):
                sides[each] = self._node.side(each)
        return {node: side for node, side in sides.items() if side.running}

    def _blocked_peers(self, serving: "Serving") -> "Iterator[str]":
        """Yield the members that run, but whose ports cannot be reached from here."""
        running = self.health.running if self.health is not None else ()
        found = {
            name: problem
            for name, node in serving([self._node.name, *running]).items()
            if (problem := self._node.blocked_port(node))
            and self._lasts(f"port {name}")
        }
        if found:
            grade = NOT_SERVING if 0 < len(running) < len(found) else ""
            yield (
                f"{grade}network partition from {', '.join(found)}:"
                f" {', '.join(found.values())}{_OPEN_PORT}"
            )

    def _cluster_warnings(self, health: Health, serving: "Serving") -> "Iterator[str]":
        if self._unshared:
            yield (
                f"{describe_partition(health)}; it is not restarted, because that would"
                f" drop {name_some(self._unshared)}; empty and delete these queues"
            )
        elif health.split_from and not self.successors:
            yield describe_partition(health)
        if health.alarms:
            # A burst of messages can raise a memory alarm for a moment.
            grade = NOT_SERVING if self._lasts("alarm") else IN_PROGRESS
            kinds = dict.fromkeys(each.partition(" ")[0] for each in health.alarms)
            steps = "".join(_ALARM_STEPS.get(each, "") for each in kinds)
            yield f"{grade}an alarm blocks clients: {', '.join(health.alarms)}{steps}"
        if health.uses_khepri and (
            lost := describe_lost_majority(health, health.members)
        ):
            yield NOT_SERVING + lost
        # A node that has just joined may be missing from the earlier response.
        outside = serving(health.members) if health.members else {}
        if apart := [each for each in outside if self._lasts(f"apart {each}")]:
            is_smaller = len(health.members) <= len(apart)
            yield (
                f"{NOT_SERVING if is_smaller else ''}this node is not in one RabbitMQ"
                f" cluster with {', '.join(apart)}; stop the node whose data you do not"
                " need, and move its data directory away"
            )

    def _stopped_replicas(self, health: Health) -> "Iterator[str]":
        # A replica is also down while its queue is being declared or deleted.
        if down := [e for e in health.stopped_replicas if self._lasts(f"replica {e}")]:
            yield (
                f"replicas are down on this node: {name_some(sorted(down))}; see"
                " RabbitMQ's log. If the data was moved, mount it at its former path"
            )

    def _lasts(self, finding: str) -> bool:
        """Note a finding, and return whether the previous monitor had it too."""
        self._findings.append(finding)
        return finding in self._previous

    def _stopped_since_start(self) -> set[str]:
        return set(read_text(self._call.file("stopped-vhosts")).splitlines())

    def _test_listener(self, address: str, *, shakes_hands: bool) -> str:
        """Connect to a listener. An AMQP handshake leaves lines in the node's log."""
        host, _, port = address.rpartition(":")
        limit = min(RESPONSE_TIMEOUT, self._call.timeout / 4)
        until, problem, is_closed = time.monotonic() + limit, "", True
        for each in _LOOPBACK.get(host, (host.strip("[]"),)):
            try:
                connection = connect(each, int(port), until)
                try:
                    if shakes_hands:
                        connection.sendall(HELLO)
                        if connection.recv(1) != METHOD:
                            return f"{address} does not speak AMQP 0-9-1"
                finally:
                    connection.close()
            except (OSError, ValueError) as error:
                problem = problem or f"{each}:{port} does not respond: {error}"
                is_closed &= isinstance(error, ConnectionRefusedError)
            else:
                return ""
        self._is_listener_closed = is_closed
        return problem


def _has_room(directory: str) -> bool:
    try:
        found = os.statvfs(directory)
    except OSError:
        return False
    return found.f_bavail * found.f_frsize >= _ROOM_TO_START


def _describe_vhosts(names: "Collection[str]") -> str:
    return f"stopped virtual hosts: {', '.join(sorted(names)[:5])}"
