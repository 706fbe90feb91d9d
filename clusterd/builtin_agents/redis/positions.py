"""Compare the data of Redis servers. Pure.

A server that loads its append-only file forgets its replication ID and offset, and an
empty one looks like any other. So the primary keeps a position in a key. That key is
replicated, saved, restored and lost together with the data. If a flush or an eviction
removes it, a server that keeps running is still recognized by its replication ID.
"""

from collections.abc import Mapping
from typing import NamedTuple

_PING_BYTES = 14
"""A primary's PING in the replication stream, which is shorter than any write."""


class Position(NamedTuple):
    """Each promotion raises `term`, and each monitor of the primary raises `serial`."""

    term: int = 0
    serial: int = 0
    is_final: bool = False
    """The primary wrote it as it was demoted, so no write follows it in this term."""

    @classmethod
    def parse(cls, text: str) -> "Position":
        """Read the key's value; anything else gives `NONE`."""
        words = text.split()
        if len(words) != 3 or not all(e.isascii() and e.isdigit() for e in words):
            return NONE
        return cls(int(words[0]), int(words[1]), words[2] == "1")

    def __str__(self) -> str:
        """Format the key's value."""
        return f"{self.term} {self.serial} {self.is_final:d}"


NONE = Position()
"""The position of a server that is empty, or has data from outside the cluster."""


class Term(NamedTuple):
    """The current term, and the position at which its primary was promoted."""

    number: int = 0
    base: Position = NONE
    stream: str = ""
    """The primary's replication ID; empty until its first monitor."""
    reached: int = 0
    """A serial that the primary and all recorded replicas have had."""

    @classmethod
    def parse(cls, text: str) -> "Term":
        """Read the `data` of the replication record, which is empty at first."""
        number, *words = text.split() or ["0"]
        stream, reached = [*words[3:], "", ""][:2]
        base = Position.parse(" ".join(words[:3]))
        return cls(int(number), base, stream, int(reached or 0))

    def __str__(self) -> str:
        """Format the `data` of the replication record."""
        reached = self.reached if self.stream and self.reached else ""
        return f"{self.number} {self.base} {self.stream} {reached}".rstrip()

    @property
    def oldest(self) -> Position:
        """The position below which a recorded server has lost data."""
        return Position(self.number, self.reached) if self.reached else self.base


class Server(NamedTuple):
    """The state of a server; `position` is `NONE` while it loads its data."""

    info: Mapping[str, str]
    """The fields of the command INFO."""
    position: Position
    is_persistent: bool = True
    """Whether it saves snapshots or has an append-only file."""

    @property
    def is_primary(self) -> bool:
        """Whether it accepts writes."""
        return self.info["role"] == "master"

    @property
    def is_loading(self) -> bool:
        """Whether it is reading its files, or a copy of the primary's data."""
        return self.info["loading"] == "1"

    @property
    def is_linked(self) -> bool:
        """Whether it is a replica that receives the writes of its source."""
        return self.info.get("master_link_status") == "up"

    @property
    def has_aof(self) -> bool:
        """Whether it appends each write to a file."""
        return self.info["aof_enabled"] == "1"

    @property
    def can_save(self) -> bool:
        """Whether its last attempts to write its files have succeeded."""
        results = ("rdb_last_bgsave_status", "aof_last_write_status")
        return all(self.info[each] != "err" for each in results)

    @property
    def source(self) -> tuple[str, int]:
        """The address and port that it follows; empty for a primary."""
        return self.info.get("master_host", ""), int(self.info.get("master_port", 0))

    @property
    def offset(self) -> int:
        """Its position in the replication stream, in bytes."""
        return int(self.info["master_repl_offset"])

    @property
    def keys(self) -> int:
        """The number of keys in all databases, without that of the position."""
        databases = (
            v for k, v in self.info.items() if k[:2] == "db" and k[2:].isdigit()
        )
        count = sum(int(parse_fields(each)["keys"]) for each in databases)
        return count - (self.position != NONE)

    def replicas(self) -> dict[str, int]:
        """Return the offset that each connected replica has acknowledged, by name."""
        lines = (
            v for k, v in self.info.items() if k[:5] == "slave" and k[5:].isdigit()
        )
        return {
            each["ip"]: int(each["offset"])
            for each in map(parse_fields, lines)
            if each["state"] == "online" and int(each["offset"])
        }

    def is_in_stream(self, term: Term) -> bool:
        """Tell whether it has the writes of the term's primary up to its offset."""
        # A full copy that fails leaves the ID and no data, but it frees the backlog.
        has_backlog = self.info["repl_backlog_active"] == "1"
        is_intact = has_backlog and not self.is_loading
        return is_intact and self.info["master_replid"] == term.stream

    def has_cluster_data(self, term: Term) -> bool:
        """Tell whether its data, however old, is known to be the cluster's."""
        return self.position != NONE or self.is_in_stream(term)

    def is_ahead_of(self, other: "Server") -> bool:
        """Tell whether it is known to have a write that `other` lacks."""
        if self.position != other.position:
            return self.position > other.position
        is_comparable = self.info["master_replid"] == other.info["master_replid"]
        return is_comparable and self.offset > other.offset + _PING_BYTES

    def is_contained_in(self, primary: "Server", term: Term) -> bool:
        """Tell whether the primary of `term` is known to have all of its writes."""
        own, base = self.position, term.base
        if own == NONE and not self.keys:
            return True
        if own.term == term.number:
            return own <= primary.position
        if own.term == base.term and (own < base or (own == base and own.is_final)):
            return True
        is_same_stream = self.info["master_replid"] == primary.info["master_replid2"]
        end = int(primary.info["second_repl_offset"]) - 1
        return is_same_stream and self.offset <= end + _PING_BYTES


def parse_fields(text: str) -> dict[str, str]:
    """Read a value of INFO such as `keys=1,expires=0`."""
    return dict(each.partition("=")[::2] for each in text.split(","))


def newer_servers(own: Server, peers: Mapping[str, Server], term: Term) -> list[str]:
    """Return the peers that must be promoted in preference to `own`."""
    if not any(
        e.position == NONE and e.is_in_stream(term) for e in (own, *peers.values())
    ):
        return sorted(node for node, each in peers.items() if each.is_ahead_of(own))
    # Only offsets are comparable. A server outside the stream may be of any age.
    end = own.offset + _PING_BYTES if own.is_in_stream(term) else -1
    return sorted(
        node
        for node, each in peers.items()
        if each.is_in_stream(term) and each.offset > end
    )


def first_primary(servers: Mapping[str, Server], source: str) -> tuple[str, str]:
    """Choose among all members while there is no record, or say why that is unsafe."""
    best = next(iter(servers))
    for node, server in servers.items():
        if server.is_ahead_of(servers[best]):
            best = node
    filled = [node for node, server in servers.items() if server.keys]
    if source in filled:
        chosen = servers[source]
        if chosen.position != NONE and servers[best].is_ahead_of(chosen):
            return "", (
                f"{best} has newer data than {source}; change the parameter `source`,"
                f" or move the data of {best} away"
            )
        return source, ""
    if all(servers[node].position != NONE for node in filled):
        return best, ""
    if len(filled) == 1:
        return filled[0], ""
    return "", (
        f"{', '.join(filled)} have data; set the parameter `source` to the one whose"
        " data the others shall copy"
    )
