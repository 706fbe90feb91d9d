"""Parse the attributes of Octavia objects in a request body.

Text that reaches HAProxy goes through the readers of the YAML configuration.
"""

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Any, TypeAlias

from clusterd.api.errors import RequestRefusedError, request_error, usage_error
from clusterd.config.load_balancers.values import read_ip, read_network, read_token
from clusterd.config.values import InvalidValueError
from clusterd.model.load_balancer import Header

TEXT_MAX = 255
LIST_MAX = 256

Attributes: TypeAlias = dict[str, Any]
Parser: TypeAlias = Callable[[Any], Any]
"""Returns the canonical form of a JSON value, or raises InvalidValueError."""


class UnsupportedValueError(InvalidValueError):
    """The value is valid in Octavia, but clusterd lacks the feature."""


@dataclass(frozen=True, slots=True)
class Field:
    """One attribute. `null` in a request stands for `default`."""

    parse: Parser
    default: Any = None
    is_required: bool = False
    is_immutable: bool = False


def unsupported_error(text: str) -> RequestRefusedError:
    """Return the error for an Octavia feature that clusterd lacks."""
    return request_error("E-UNSUPPORTED", text)


def parse_body(
    fields: Mapping[str, Field], body: object, *, is_new: bool
) -> Attributes:
    """Return the attributes in `body`, or all if `is_new`.

    Raises RequestRefusedError.
    """
    if not isinstance(body, dict):
        raise usage_error("the object must be a JSON object")
    found = {name: each.default for name, each in fields.items()} if is_new else {}
    for name, value in body.items():
        field = fields.get(name)
        if field is None:
            raise usage_error(f"unknown or read-only attribute {name[:60]!r}")
        if field.is_immutable and not is_new:
            raise usage_error(f"`{name}` cannot be changed after creation")
        try:
            found[name] = field.default if value is None else field.parse(value)
        except UnsupportedValueError as error:
            raise unsupported_error(f"`{name}`: {error.message}") from None
        except InvalidValueError as error:
            message = error.message.encode(errors="replace").decode()
            raise usage_error(f"invalid `{name}`: {message}") from None
    for name, value in found.items():
        if value is None and fields[name].is_required:
            raise usage_error(f"`{name}` is required")
    return found


def free_text(value: object) -> str:
    """Parse text that is only stored, and may have line breaks."""
    if not isinstance(value, str) or len(value) > TEXT_MAX:
        raise InvalidValueError(f"expected a string of up to {TEXT_MAX} characters")
    if not "".join(value.split()).isprintable():
        raise InvalidValueError("expected text without control characters")
    return value


def text(read: Callable[[str], str] = str, longest: int = TEXT_MAX) -> Parser:
    """Return a parser for printable text, which `read` checks further."""

    def parse(value: object) -> str:
        if not isinstance(value, str) or len(value) > longest:
            raise InvalidValueError(f"expected a string of up to {longest} characters")
        if not value.isprintable():
            raise InvalidValueError("expected printable text on one line")
        return read(value)

    return parse


def integer(minimum: int, maximum: int) -> Parser:
    """Return a parser for a whole number; clients send some of them as strings."""

    def parse(value: object) -> int:
        if isinstance(value, str) and value.isascii() and len(value) < 12:
            is_number = value.removeprefix("-").isdigit()
            value = int(value) if is_number else value
        if type(value) is not int or not minimum <= value <= maximum:
            raise InvalidValueError(f"expected an integer from {minimum} to {maximum}")
        return value

    return parse


def flag(value: object) -> bool:
    """Parse a boolean, or its name."""
    if isinstance(value, str) and value.lower() in ("true", "false"):
        return value.lower() == "true"
    if not isinstance(value, bool):
        raise InvalidValueError("expected true or false")
    return value


def choice(supported: Collection[str], lacking: str = "") -> Parser:
    """Return a parser for one of `supported`; `lacking` lists Octavia's other words."""

    def read(word: str) -> str:
        if word in supported:
            return word
        options = f"use one of {', '.join(supported)}"
        if word in lacking.split():
            raise UnsupportedValueError(f"{word} is not supported; {options}")
        raise InvalidValueError(options)

    return text(read)


def list_of(item: Parser) -> Parser:
    """Return a parser for a list; it drops duplicates."""

    def parse(value: object) -> list[Any]:
        if not isinstance(value, list) or len(value) > LIST_MAX:
            raise InvalidValueError(f"expected a list of up to {LIST_MAX} items")
        return list(dict.fromkeys(map(item, value)))

    return parse


def only(*accepted: object) -> Field:
    """Return the field of a missing feature: it takes only null and `accepted`."""
    default = accepted[0] if accepted else None

    def parse(value: object) -> object:
        if str(value) not in map(str, accepted):
            other = f" except for the value {default}" if default else ""
            raise UnsupportedValueError(f"this attribute is not supported{other}")
        return default

    return Field(parse, default)


def read_member_address(value: str) -> str:
    """Read a member's IP address, which must not lead to a node's local services.

    It is kept as written, because clients compare the texts.
    """
    ip = ip_address(read_ip(value))
    if ip.is_loopback or ip.is_link_local:
        raise InvalidValueError("a member cannot have a loopback or link-local address")
    return value


def read_cidr(value: str) -> str:
    """Read a network. As in Octavia, `198.51.100/24` may omit the last octets."""
    if short := re.fullmatch(r"([0-9]+(?:\.[0-9]+){0,2})(/[0-9]+)", value):
        value = short[1] + ".0" * (3 - short[1].count(".")) + short[2]
    return read_network(value)


def read_reference(value: str) -> str:
    """Read the id of an object outside the cluster, or the name of an address range."""
    if not re.fullmatch(r"[\w.-]{1,128}", value, re.ASCII):
        raise InvalidValueError("expected a UUID")
    return value


def insert_headers(value: object) -> dict[str, str]:
    """Parse `insert_headers`; two of them can only be confirmed."""
    if not isinstance(value, dict):
        raise InvalidValueError("expected a JSON object")
    always = ("X-Forwarded-For", "X-Forwarded-Proto")
    known = (*always, *(each.value for each in Header))
    if value.keys() - set(known):
        raise InvalidValueError(f"use only {', '.join(known)}")
    if not all(flag(value.get(each, True)) for each in always):
        raise UnsupportedValueError(
            f"HTTP listeners always insert {' and '.join(always)}"
        )
    return {name: str(flag(value[name])).lower() for name in known if name in value}


_PERSISTENCE = {
    "type": Field(choice(("SOURCE_IP", "HTTP_COOKIE", "APP_COOKIE")), is_required=True),
    "cookie_name": Field(text(read_token)),
    "persistence_timeout": only(),
    "persistence_granularity": only(),
}


def session_persistence(value: object) -> Attributes | None:
    """Parse `session_persistence`; an empty object means none."""
    if value == {}:
        return None
    found = parse_body(_PERSISTENCE, value, is_new=True)
    if (found["type"] == "APP_COOKIE") != bool(found["cookie_name"]):
        raise InvalidValueError(
            "`cookie_name` is needed with APP_COOKIE, and only then"
        )
    return found
