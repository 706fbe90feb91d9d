"""The local clone instance: its parameters, state files and queries."""

import json
import re
import threading
import time
import zlib
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any, NamedTuple, TypeVar

from clusterd.builtin_agents.postgresql.installation import (
    LIMITS,
    Installation,
    NoConnection,
)
from clusterd.builtin_agents.postgresql.wal import (
    Lineage,
    Position,
    parse_lsn,
    timeline_ends,
)
from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.members import parse_members, this_member
from clusterd.ocf.process import read_text, remove
from clusterd.ocf.promotion import clear_promotion_score, set_promotion_score
from clusterd.ocf.replication import Record

PORT = 5432
ROLE = "clusterd"
"""The database role by which the members connect to each other."""
FORMER = "-former"
"""The suffix of the file with the password from before the last change."""
QUERY_SECONDS = 8.0
_REPLICATION = " replication=database"
"""Clients can use up `max_connections`, but not `max_wal_senders`."""
_PEER_SECONDS = 3.0
_SCORE = 100
_SESSION = (
    r"SET search_path = pg_catalog \; SET synchronous_commit = local \;"
    r" SET statement_timeout = 0 \; SET default_transaction_read_only = off \;"
    r" SET lock_timeout = '10s' \;"  # Otherwise each monitor leaves a waiting session.
    " SET default_transaction_isolation = 'read committed';"
)
_IDENTIFY = """
SELECT json_build_object(
    'is_standby', pg_is_in_recovery(),
    'received', pg_last_wal_receive_lsn() - '0/0',
    'uptime', extract(epoch FROM now() - pg_postmaster_start_time()),
    'conninfo', current_setting('primary_conninfo'));
IDENTIFY_SYSTEM;
"""
_UPSTREAM = """
SELECT json_build_object(
    'history', encode(pg_read_binary_file('pg_wal/{:08X}.history', 0, 1 << 24, true),
        'escape'),
    'oldest', (SELECT name FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{{24}}$'
        ORDER BY substr(name, 9) LIMIT 1),
    'slots', (SELECT json_object_agg(slot_name, restart_lsn) FROM pg_replication_slots),
    'settings', (SELECT json_object_agg(name, setting) FROM pg_settings
        WHERE name LIKE 'max%' OR name = 'server_version_num'))
"""

T = TypeVar("T")


class Options(NamedTuple):
    """The agent's parameters, apart from the paths and the password."""

    members: str
    source: str
    write_alone: bool
    max_lag: float
    edit_hba: bool = True
    warn_logical_slots: bool = True
    """COMPAT(0.6.0): it may leave both out of the file that `rejoin` reads."""


class Identity(NamedTuple):
    """What a running server reports about its data."""

    system: int
    position: Position
    is_standby: bool
    is_exact: bool
    """False while a replica that has just started has not read all its own WAL, or
    has WAL of a timeline that it has yet to replay."""
    conninfo: str
    uptime: float


class Upstream(NamedTuple):
    """What a replica needs to know about the running primary."""

    ends: dict[int, int]
    oldest_file: str
    slots: dict[str, str | None]
    limits: dict[str, int]
    version: int
    """The major version."""


class Instance:
    """The server on this node, and its view of the other members."""

    def __init__(self, call: Call, options: Options, files: Installation) -> None:
        self.call, self.options, self.files = call, options, files
        members = parse_members(options.members)
        self.members = {each.name: each for each in members}
        self.node = this_member(members, call).name
        self.peers = frozenset(self.members) - {self.node}
        self.passfile = call.file("pgpass")
        self._has_former_password: set[str] = set()
        self._is_crowded = False

    def recall(self, name: str) -> str:
        """Return a state file of this instance; empty if there is none."""
        return read_text(self.call.file(name))

    def remember(self, name: str, text: str) -> None:
        """Replace a state file; without a text, remove it."""
        if not text:
            remove(self.call.file(name))
        elif text != self.recall(name):
            write_file(self.call.file(name), text)

    def duration_of(self, name: str, value: str) -> float:
        """Return for how many seconds each call with `name` has had this `value`."""
        since, _, known = self.recall(name).partition(" ")
        if since and known == value:
            return time.monotonic() - float(since)
        self.remember(name, f"{time.monotonic()} {value}")
        return 0.0

    def age(self, name: str) -> float:
        """Return the seconds since the last `stamp(name)`; infinite without one."""
        return time.monotonic() - float(self.recall(name) or "-inf")

    def stamp(self, name: str) -> None:
        """Store the current time in a state file."""
        self.remember(name, str(time.monotonic()))

    def set_score(self, *, is_eligible: bool) -> None:
        """Offer this instance for a promotion, or withdraw it. Raises Failed."""
        if self.recall("score") != str(is_eligible):
            if is_eligible:
                set_promotion_score(_SCORE)
            else:
                clear_promotion_score()
            self.remember("score", str(is_eligible))

    def endpoint(self, node: str) -> str:
        """Return the connection parameters that select a member."""
        member = self.members[node]
        return f"host={member.address} port={member.port or PORT}"

    def login(self, node: str) -> str:
        """Return the connection parameters for a peer, apart from its endpoint."""
        passfile = self.passfile + (FORMER if node in self._has_former_password else "")
        return (
            f"user={ROLE} passfile='{passfile}' connect_timeout=2"
            " tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1"
            " options='-c tcp_user_timeout=5000 -c tcp_keepalives_idle=2"
            " -c tcp_keepalives_interval=1'"
        )

    def conninfo(self, node: str = "") -> str:
        """Return how the agent connects to a peer, or to the local server."""
        if node:
            where = f"{self.login(node)} {self.endpoint(node)}"
        else:
            where = self.files.socket() + (_REPLICATION if self._is_crowded else "")
        return f"{where} dbname=postgres application_name=clusterd"

    def sql(
        self,
        text: str,
        node: str = "",
        *,
        seconds: float = 0.0,
        is_replication: bool = False,
    ) -> str:
        """Run statements on a peer, or on the local server. Raises Failed."""

        def run() -> str:
            more = _REPLICATION if node or is_replication else ""
            words = ("-XAtqw", "--set=ON_ERROR_STOP=1", self.conninfo(node) + more)
            limit = seconds or (_PEER_SECONDS if node else QUERY_SECONDS)
            return self.files.run("psql", *words, text=_SESSION + text, seconds=limit)

        try:
            return run()
        except NoConnection as error:
            if not self._switch_login(node, str(error)):
                raise
            with suppress(NoConnection):
                return run()
            self._switch_login(node, str(error))
            raise

    def _switch_login(self, node: str, error: str) -> bool:
        """Change to the other way of logging in; tell whether there is one."""
        if not node:
            self._is_crowded = not self._is_crowded
            return True
        # The peer may not have replayed the change of the password.
        if "password retrieved from" not in error or not self.recall(f"pgpass{FORMER}"):
            return False
        self._has_former_password ^= {node}
        return True

    def query(self, text: str, node: str = "", *, seconds: float = 0.0) -> Any:
        """Return the result of a statement that selects one JSON value."""
        return json.loads(self.sql(text, node, seconds=seconds))

    def identify(self, node: str = "") -> Identity:
        """Ask a server how much WAL it has on disk. Raises Failed."""
        first, second = self.sql(_IDENTIFY, node, is_replication=True).split("\n")
        found, (system, timeline, lsn, _) = json.loads(first), second.split("|")
        position, received = Position(int(timeline), parse_lsn(lsn)), found["received"]
        has_read_all = received is not None and received <= position.lsn
        return Identity(
            system=int(system),
            position=position,
            is_standby=found["is_standby"],
            is_exact=not found["is_standby"] or has_read_all,
            conninfo=found["conninfo"],
            uptime=found["uptime"],
        )

    def replicas(self, record: Record) -> tuple[dict[str, Identity], dict[str, str]]:
        """Return the peers that run a replica, and why the others do not."""

        def ask(node: str) -> Identity:
            found = self.identify(node)
            if found.system != Lineage.parse(record.data).system:
                raise Failed("it has another database")
            if not found.is_standby:
                raise Failed("it runs as a primary")
            if not found.is_exact:
                raise Failed("it is still reading its WAL")
            return found

        return in_parallel(ask, self.peers & record.available)

    def upstream(self, record: Record) -> Upstream:
        """Ask the recorded primary, and check that it runs as one. Raises Failed."""
        node, lineage = record.primary, Lineage.parse(record.data)
        if node not in self.peers & record.available:
            raise Failed("waiting for a primary")
        try:
            found = self.identify(node)
            facts = self.query(_UPSTREAM.format(found.position.timeline), node)
        except Failed as error:
            raise Failed(f"cannot query the primary, {node}: {error}") from None
        if found.is_standby or (found.system, found.position.timeline) != lineage[:2]:
            raise Failed(f"waiting for a primary; the server on {node} is not it")
        return Upstream(
            ends=timeline_ends(facts["history"] or "", found.position),
            oldest_file=facts["oldest"],
            slots=facts["slots"] or {},
            limits={name: int(facts["settings"][name]) for name in LIMITS},
            version=int(facts["settings"]["server_version_num"]) // 10000,
        )


def replica_name(node: str) -> str:
    """Return a member's replication slot and `application_name`."""
    plain = re.sub("[^a-z0-9]", "_", node.lower())[:40]
    is_unique = plain.replace("_", "-") == node
    return f"clusterd_{plain}" + (
        "" if is_unique else f"_{zlib.crc32(node.encode()):08x}"
    )


def in_parallel(
    work: Callable[[str], T], names: Iterable[str]
) -> tuple[dict[str, T], dict[str, str]]:
    """Call `work` with each name at once; return the results, and the errors."""
    results: dict[str, T] = {}
    errors: dict[str, str] = {}

    def run(name: str) -> None:
        try:
            results[name] = work(name)
        except (Failed, OSError) as error:
            errors[name] = str(error)

    threads = [threading.Thread(target=run, args=(each,)) for each in names]
    for each in threads:
        each.start()
    for each in threads:
        each.join()
    return results, errors


def poll(condition: Callable[[], object], seconds: float) -> bool:
    """Wait up to `seconds` for a condition, and tell whether it has become true."""
    began = time.monotonic()
    while not condition():
        if (waited := time.monotonic() - began) >= seconds:
            return False
        time.sleep(min(0.01 + waited / 20, 0.5))
    return True
