"""Supply the facts from which `Recovery` decides whether a server is ended."""

import os
from contextlib import suppress

from clusterd.builtin_agents.redis.client import ErrorReply, NoResponse, NotListening
from clusterd.builtin_agents.redis.configuration import has_other_port, is_writable
from clusterd.builtin_agents.redis.instance import Instance
from clusterd.builtin_agents.redis.positions import Server, Term
from clusterd.ocf.board import Board
from clusterd.ocf.faults import Failed
from clusterd.ocf.process import read_text
from clusterd.ocf.recovery import Outage, Recovery
from clusterd.ocf.replication import read_record

HUNG, FAULTY = "hung", "faulty"
"""The values of the note `ended`: why the monitor has failed."""


class MainThread:
    """Watches the thread that runs all commands. Even an idle one wakes each second."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._before = self._sample()

    @property
    def has_run(self) -> bool:
        """Whether it has run, or has waited for a CPU, since the watch began."""
        now = self._sample()
        return now != self._before or "\tR" in now

    @property
    def waits_for_disk(self) -> bool:
        """Whether it is in an uninterruptible sleep."""
        return "\tD" in self._sample()

    def _sample(self) -> str:
        lines = read_text(f"/proc/{self._pid}/status").splitlines()
        return " ".join(e for e in lines if e[:6] == "State:" or "ctxt_switches" in e)


def refuses_everyone(error: ErrorReply) -> bool:
    """Tell whether the clients get this reply too, unlike that to a wrong password."""
    return error.kind in ("BUSY", "LOADING") or "max number of clients" in str(error)


def judge_silence(
    instance: Instance,
    recovery: Recovery,
    error: NoResponse,
    thread: MainThread,
    *,
    is_primary: bool,
) -> str:
    """Return the warning for a server that does not respond, or raise Failed.

    A long command, a fork, a slow disk and a pause of the clients all let its thread
    run now and then.
    """
    is_closed = isinstance(error, NotListening)
    is_hung = not is_closed and not thread.has_run
    is_on_disk = is_hung and thread.waits_for_disk
    if is_closed:
        helps_to_restart = has_other_port(instance)
    else:
        helps_to_restart = bool(instance.recall("has-aof")) and not is_on_disk

    def successors() -> list[str]:
        if is_primary:
            return list(_current_replicas(instance))
        if is_on_disk:  # It could neither be killed nor be started again.
            return []
        servers, _ = instance.servers({read_record().primary} - {instance.node})
        return [node for node, each in servers.items() if each.is_primary]

    outage = Outage(f"Redis does not respond: {error}", is_certain=is_closed or is_hung)
    try:
        return recovery.judge(
            outage, successors=successors, helps_to_restart=helps_to_restart
        )
    except Failed:
        instance.remember("ended", HUNG if is_hung else FAULTY)
        raise


def judge_refusal(instance: Instance, recovery: Recovery, error: ErrorReply) -> str:
    """Return the warning for a primary that refuses writes, or raise Failed.

    A replica has the same limits as the primary, but its own disk.
    """
    if error.kind != "MISCONF":
        return recovery.judge(Outage(f"Redis refuses writes: {error}"))

    def successors() -> list[str]:
        usable = read_record().connected.difference(_full_disks(instance).read())
        replicas = _current_replicas(instance)
        return [node for node, e in replicas.items() if node in usable and e.can_save]

    outage = Outage("Redis refuses writes because it cannot save", is_certain=True)
    return recovery.judge(outage, successors=successors)


def report_disk(instance: Instance, own: Server, directory: str) -> None:
    """Tell the primary if this replica could not save its data either. Raises Failed.

    Its own last attempt may be from before the disks filled up.
    """
    board, has_room = _full_disks(instance), True
    if own.is_persistent:
        with suppress(OSError):
            disk = os.statvfs(directory)
            is_enough = disk.f_bavail * disk.f_frsize > int(own.info["used_memory"])
            has_room = is_enough and is_writable(directory, instance.user)
    if not has_room:
        board.tell("true")
    elif board.told:
        board.withdraw()


def _full_disks(instance: Instance) -> Board:
    return Board(instance.call, "cannot-save", suffix="cannot-save")


def _current_replicas(instance: Instance) -> dict[str, Server]:
    """Return the replicas that respond, and that the record allows to be promoted."""
    record = read_record()
    servers, _ = instance.servers(
        (record.synchronous & record.available) - record.outdated - {instance.node}
    )
    term = Term.parse(record.data)
    return {node: e for node, e in servers.items() if e.has_cluster_data(term)}
