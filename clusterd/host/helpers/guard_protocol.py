"""Messages to and from the self-fencing process: one JSON object each.

The socket is a Unix SOCK_SEQPACKET, so one message is one datagram and order is
kept. JSON lets agents in any language use it. Messages are parsed here into the
dataclasses below, whose field names are frozen. Times are boot-time seconds.

    daemon:  {"verb": "attach"}
             {"verb": "lease", "session": 3, "until": 812.5,
              "exclusive": {"db": "process"}}
             {"verb": "end"}
    agents:  {"verb": "hold", "resource": "vip", "address": "192.0.2.9",
              "prefix": 24, "nic": "eth0", "label": "", "session": 3}
             optional: "scope": 253, "metric": 50,
              "preferred": false, "noprefixroute": true
             {"verb": "release", "resource": "vip", "address": "192.0.2.9"}
    runner:  {"verb": "expect", "resource": "vip", "address": "192.0.2.9", "session": 3}
    any:     {"verb": "status"}, with "resource": "vip" for that instance alone

Since protocol 2, which `attached` announces: a lease may have "stops", or
"unchanged": true in place of "exclusive" and "stops"; and a message above `LARGEST`
is sent in a memfd whose descriptor is passed with the datagram.
"""

import json
import os
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path
from typing import TypeAlias, TypeVar

from clusterd.model.guard_rule import ResetRule, ResetWaiver, StopStep
from clusterd.netlink.addresses import Address, canonical, split_key

MAX_DATAGRAM_BYTES = 60_000
"""The largest message that is sent inline."""

PROTOCOL = 2

JsonObject: TypeAlias = Mapping[str, object]
_Choice = TypeVar("_Choice", bound=Enum)

HEARD = b'{"event":"heard"}'
"""The guard's response to each lease."""
_ENCODER = json.JSONEncoder(separators=(",", ":"))


class Enforcement(Enum):
    """The kernel mechanism that disables an address if the guard cannot."""

    NFT = "nft"
    """An nftables timeout: traffic stops within 0.1 s of the lease's end."""
    KERNEL_LIFETIME = "kernel-lifetime"
    """Only the address lifetime, in whole seconds: removed within 1.25 s."""


class GuardProtocolError(ValueError):
    """A datagram is not a valid guard message."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Lease:
    """From the daemon: the lease is valid until `until`; if past, release now.

    `session` is the node's membership session. A released session is never granted
    again, and a new one starts with nothing held. `exclusive` maps each instance to its
    `GuardRule`, and `stops` each resource to its position in the stop order. `sent` is
    the send time, if known, and measures the guard's latency. A non-zero `asked`
    requests a confirmation: it is echoed in `released` once everything named here is
    gone.

    With `freeze_until`, the end of the lease only freezes the resources, at most until
    then, and a valid lease thaws them. A guard that does not announce `can_freeze`
    ignores it.

    A guard that does not announce `can_reset` ignores `waiver` and `StopStep.reset`.
    One before 0.6.0 ignores `StopStep.deferral`, and so releases sooner than it must.
    """

    until: float
    session: int
    exclusive: Mapping[str, str] = field(default_factory=dict)
    sent: float | None = None
    asked: float = 0.0
    stops: Mapping[str, StopStep] = field(default_factory=dict)
    freeze_until: float = 0.0
    waiver: ResetWaiver = ResetWaiver.NONE


@dataclass(frozen=True, slots=True, kw_only=True)
class Hold:
    """From an agent: add this address and keep it while the lease is valid.

    `session` is the session in which the agent was started; None if not stated.
    """

    resource: str
    address: Address
    session: int | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Expect:
    """From the runner: a third-party agent is about to add this address.

    `Hold` or `Release` follows when the agent has exited. `session`: as in `Hold`.
    """

    resource: str
    ip: str
    session: int | None = None
    nic: str = ""
    """The agent's `nic` parameter; empty if the agent chooses the interface."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Release:
    """From an agent: remove this address now; succeeds if it is absent."""

    resource: str
    ip: str
    nic: str = ""
    """Where to look if the guard does not hold the address; as in `Expect`.

    It also selects the copy of a link-local address. An older guard ignores that and
    removes the copy that it holds. While another copy has a lifetime, the sender must
    therefore write the address as `IP%NIC`, which such a guard refuses.
    """


@dataclass(frozen=True, slots=True)
class Attach:
    """From the daemon: take over the guard and request its capabilities."""


@dataclass(frozen=True, slots=True)
class End:
    """From the daemon: release everything and exit; the node left the cluster."""


@dataclass(frozen=True, slots=True)
class StatusRequest:
    """From any client: report the addresses, the deadline and latency figures."""

    resource: str = ""
    """Limit the response to this instance."""


Request: TypeAlias = Attach | Lease | End | Hold | Expect | Release | StatusRequest


def send_message(connection: socket.socket, message: bytes) -> None:
    """Send a message of any size as one datagram. Raises OSError."""
    if len(message) <= MAX_DATAGRAM_BYTES:
        connection.send(message)
        return
    with os.fdopen(os.memfd_create("message"), "wb") as file:
        file.write(message)
        file.flush()
        socket.send_fds(connection, [b"{}"], [file.fileno()])


def receive_message(connection: socket.socket) -> bytes:
    """Return the next message; empty at end of file. Raises OSError."""
    datagram, descriptors, _, _ = socket.recv_fds(connection, MAX_DATAGRAM_BYTES, 1)
    if not descriptors:
        return datagram
    try:
        return os.pread(descriptors[0], os.fstat(descriptors[0]).st_size, 0)
    finally:
        os.close(descriptors[0])


def parse_request(datagram: bytes, previous: Lease | None = None) -> Request:
    """Return the message in `datagram`; raises GuardProtocolError.

    `previous`: the last lease on this connection.
    """
    found = parse_object(datagram)
    verb = found.get("verb")
    match verb:
        case "attach":
            return Attach()
        case "end":
            return End()
        case "lease":
            return _parse_lease(found, previous)
        case "hold" | "expect" | "release":
            return _parse_address_request(found)
        case "status":
            only = _parse_string(found, "resource") if "resource" in found else ""
            return StatusRequest(only)
        case _:
            raise GuardProtocolError(
                f"unknown request type {json.dumps(verb)}; expected attach, lease,"
                " end, hold, expect, release or status"
            )


def parse_object(datagram: bytes) -> JsonObject:
    """Return the JSON object in `datagram`; raises GuardProtocolError."""
    try:
        found = json.loads(datagram)
    except (ValueError, RecursionError) as error:
        raise GuardProtocolError(f"not JSON: {error}") from None
    if not isinstance(found, dict):
        raise GuardProtocolError("not a JSON object")
    return found


def lease_datagram(lease: Lease, previous: Lease | None = None) -> bytes:
    """Return the message that `parse_request` reads as `lease`, given `previous`."""
    message: dict[str, object] = {"verb": "lease", "session": lease.session}
    message["until"] = lease.until
    if previous is not None and has_same_resources(lease, previous):
        message["unchanged"] = True
    else:
        message["exclusive"] = dict(lease.exclusive)
        if lease.stops:
            message["stops"] = stops_object(lease.stops)
    if lease.freeze_until:
        message["freeze_until"] = lease.freeze_until
    if lease.waiver:
        message["waiver"] = lease.waiver
    return encode({**message, "sent": lease.sent, "asked": lease.asked})


def has_same_resources(one: Lease, other: Lease) -> bool:
    """Return whether two leases name the same resources with the same rules."""
    return (one.exclusive, one.stops) == (other.exclusive, other.stops)


def stops_object(stops: Mapping[str, StopStep]) -> JsonObject:
    """Return the JSON object that `parse_stops` reads as `stops`."""
    return {name: _step_fields(each) for name, each in stops.items()}


def _step_fields(step: StopStep) -> list[object]:
    """Return the fields of a step, without the optional ones that are unset."""
    optional = [step.reset, step.deferral, step.has_prerequisites]
    optional += [step.is_replica, step.has_data_in_memory]
    while optional and not optional[-1]:
        optional.pop()
    return [step.level, step.stop_timeout, step.demote_timeout, step.within, *optional]


def parse_stops(found: object) -> dict[str, StopStep]:
    """Return the stop order in a JSON object; raises GuardProtocolError."""
    if not isinstance(found, dict) or not all(
        isinstance(each, list) and len(each) >= 4 for each in found.values()
    ):
        raise GuardProtocolError(
            "field `stops` must map each resource to a list of four numbers"
        )
    return {
        name: StopStep(
            level=_parse_integer(level, "stops"),
            stop_timeout=_parse_seconds(stop, "stops"),
            demote_timeout=_parse_seconds(demote, "stops"),
            within=_parse_seconds(within, "stops"),
            reset=_parse_choice(rest[0] if rest else "", ResetRule.NEVER),
            deferral=_parse_seconds(rest[1] if rest[1:] else 0.0, "stops"),
            has_prerequisites=rest[2:3] == [True],
            is_replica=rest[3:4] == [True],
            has_data_in_memory=rest[4:5] == [True],
        )
        for name, (level, stop, demote, within, *rest) in found.items()
    }


def hold_object(hold: Hold) -> JsonObject:
    """Return the message that `parse_request` reads as `hold`, once it is encoded."""
    address = hold.address
    return {
        "verb": "hold",
        "resource": hold.resource,
        "address": address.ip,
        "prefix": address.prefix,
        "nic": address.nic,
        "label": address.label,
        "scope": address.scope,
        "metric": address.metric,
        "preferred": address.preferred,
        "noprefixroute": address.noprefixroute,
        **({} if hold.session is None else {"session": hold.session}),
    }


def encode(message: JsonObject) -> bytes:
    """Return `message` as a datagram."""
    return _ENCODER.encode(message).encode()


def _parse_address_request(found: JsonObject) -> Hold | Expect | Release:
    resource = _parse_string(found, "resource")
    nic = _parse_string(found, "nic") if found.get("nic") else ""
    if found["verb"] == "release":
        ip, own_nic = split_key(_parse_string(found, "address"))
        ip = _parse_ip({"address": ip})
        return Release(resource=resource, ip=ip, nic=own_nic or nic)
    session = (
        _parse_integer(found["session"], "session") if "session" in found else None
    )
    if found["verb"] == "expect":
        return Expect(resource=resource, ip=_parse_ip(found), session=session, nic=nic)
    return Hold(resource=resource, address=_parse_address(found), session=session)


def _parse_lease(found: JsonObject, previous: Lease | None) -> Lease:
    if found.get("unchanged") is not True:
        exclusive = _parse_rules(found.get("exclusive", {}))
        stops: Mapping[str, StopStep] = parse_stops(found.get("stops", {}))
    elif previous is None:
        raise GuardProtocolError(
            "field `unchanged` is not allowed in the first lease message of a"
            " connection"
        )
    else:
        exclusive, stops = previous.exclusive, previous.stops
    sent = found.get("sent")
    return Lease(
        until=_parse_seconds(found.get("until"), "until"),
        session=_parse_integer(found.get("session"), "session"),
        exclusive=exclusive,
        sent=None if sent is None else _parse_seconds(sent, "sent"),
        asked=_parse_seconds(found.get("asked", 0.0), "asked"),
        stops=stops,
        freeze_until=_parse_seconds(found.get("freeze_until", 0.0), "freeze_until"),
        waiver=_parse_choice(found.get("waiver"), ResetWaiver.NONE),
    )


def _parse_choice(value: object, default: _Choice) -> _Choice:
    """Return the enum member with this value; a newer daemon may know more of them."""
    return next((each for each in type(default) if each.value == value), default)


def _parse_rules(found: object) -> Mapping[str, str]:
    if not isinstance(found, dict) or not all(
        isinstance(each, str) for each in found.values()
    ):
        raise GuardProtocolError(
            "field `exclusive` must be a JSON object with string values"
        )
    return found


def _parse_seconds(value: object, name: str) -> float:
    # NaN compares false with every time, so such a lease would never expire.
    if not (type(value) is int or type(value) is float) or not abs(value) < 1e12:
        raise GuardProtocolError(f"field `{name}` is not a number of seconds")
    return float(value)


def _parse_integer(value: object, name: str, maximum: float = float("inf")) -> int:
    if type(value) is not int or not 0 <= value <= maximum:
        upper = "upwards" if maximum == float("inf") else f"to {maximum}"
        raise GuardProtocolError(f"field `{name}` is not an integer from 0 {upper}")
    return value


def _parse_string(found: JsonObject, name: str) -> str:
    value = found.get(name)
    if not isinstance(value, str) or not value or "\0" in value:
        raise GuardProtocolError(f"field `{name}` is missing or not a string")
    return value


def _parse_ip(found: JsonObject) -> str:
    ip = _parse_string(found, "address")
    try:
        return canonical(ip)
    except ValueError as error:
        raise GuardProtocolError(f"`address`: {error}") from None


def _parse_address(found: JsonObject) -> Address:
    ip = _parse_ip(found)
    bits = 128 if ":" in ip else 32
    label = found.get("label") or ""
    if not isinstance(label, str) or len(label.encode()) > 15:
        raise GuardProtocolError("field `label` is not a string of at most 15 bytes")
    return Address(
        ip=ip,
        prefix=_parse_integer(found.get("prefix"), "prefix", bits),
        nic=_parse_string(found, "nic"),
        label=label,
        scope=_parse_integer(found.get("scope", 0), "scope", 255),
        metric=_parse_integer(found.get("metric", 0), "metric", 0xFFFFFFFF),
        preferred=found.get("preferred") is not False,
        noprefixroute=found.get("noprefixroute") is True,
    )


def lock_file(socket_path: Path) -> Path:
    """Return the file that the guard locks; in a reload it has the successor's PID."""
    return socket_path.with_name(f"{socket_path.name}.lock")
