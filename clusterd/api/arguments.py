"""Read and validate the arguments of an API request, by their declared types.

A null value counts as absent, and an argument that is not declared is ignored.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import EnumType
from functools import partial
from inspect import Parameter
from types import NoneType
from typing import Annotated, Any, TypeAlias, TypeVar, get_args, get_origin

from clusterd.api.errors import (
    request_error,
    unknown_node,
    unknown_resource,
    usage_error,
)
from clusterd.api.protocol import Exit, Json
from clusterd.model.membership import Member
from clusterd.model.names import NAME_RULE, NodeName, ResourceName, is_valid_name
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import all_names

T = TypeVar("T")

MESSAGE_MAX = 500
"""Maximum length of a `-m` message, which `status` prints on one line."""
ITEMS_MAX = 4096
"""Maximum length of a list argument; handlers work on each item in the event loop."""
_ORDER_HINT = "if the command takes both, the resource comes first, then the node"

Texts: TypeAlias = tuple[str, ...]
Nodes: TypeAlias = tuple[NodeName, ...]
"""Names of members, without duplicates."""
Name: TypeAlias = Annotated[str, "name"]
"""A valid name for a new node, cluster, user or secret."""
AnyText: TypeAlias = Annotated[str, "any"]
"""A string that may be empty even if it is required."""
Deferred: TypeAlias = Callable[[], T | None]
"""An optional argument that is read when called, for compatibility: a released method
that makes its change without using the argument accepts any value for it."""


@dataclass(frozen=True, slots=True)
class Argument:
    """One argument of an API method; it is required unless it has a default."""

    name: str
    hint: Any
    default: object = Parameter.empty
    is_deferred: bool = False

    @classmethod
    def of(cls, parameter: Parameter) -> "Argument":
        """Return the argument that a handler's parameter declares; `id_` is `id`."""
        name, hint = parameter.name.rstrip("_"), parameter.annotation
        if get_origin(hint) is Callable:
            return cls(name, get_args(get_args(hint)[-1])[0], None, is_deferred=True)
        parts = get_args(hint)
        return cls(name, parts[0] if NoneType in parts else hint, parameter.default)

    @property
    def is_required(self) -> bool:
        """Whether a request without it is refused."""
        return self.default is Parameter.empty

    def read(self, data: Mapping[str, Json]) -> Any:
        """Return the value or the default. Raises RequestRefusedError."""
        value = data.get(self.name)
        is_empty = value in ("", []) and self.hint not in (AnyText, Json)
        if self.is_required and (value is None or is_empty):
            raise usage_error(f"`{self.name}` is missing")
        if value is None or (value == "" and isinstance(self.hint, EnumType)):
            return self.default
        return value if self.hint == Json else self._convert(value)

    def resolve(self, data: Mapping[str, Json], state: Callable[[], Replicated]) -> Any:
        """Like `read`, and look up the names of nodes and resources in the state."""
        if self.is_deferred:
            return partial(self.read, data)
        value, look_up = self.read(data), _LOOKUPS.get(self.hint)
        return look_up(value, state()) if look_up and value not in (None, ()) else value

    def _convert(self, value: Json) -> object:
        if self.hint is bool:
            if not isinstance(value, bool):
                raise self._must_be("true or false")
            return value
        if self.hint in (int, float):
            if isinstance(value, bool) or not isinstance(value, int | float):
                raise self._must_be("a number")
            if self.hint is int and not float(value).is_integer():
                raise self._must_be("a whole number")
            return self.hint(value)
        if self.hint in (Texts, Nodes):
            if isinstance(value, list) and len(value) > ITEMS_MAX:
                limit = f"at most {ITEMS_MAX} are allowed"
                raise usage_error(f"`{self.name}` has {len(value)} items; {limit}")
            if not isinstance(value, list) or not all(
                isinstance(e, str) for e in value
            ):
                raise self._must_be("a list of strings")
            return tuple(value)
        if not isinstance(value, str):
            raise self._must_be("a string")
        if self.hint == Name and value and not is_valid_name(value):
            raise usage_error(f'invalid name "{value}"', NAME_RULE)
        try:
            return self.hint(value) if isinstance(self.hint, EnumType) else value
        except ValueError:
            hint = f"known: {', '.join(each.value for each in self.hint)}"
            raise usage_error(f'unknown {self.name} "{value}"', hint) from None

    def _must_be(self, what: str) -> Exception:
        return usage_error(f"`{self.name}` must be {what}")


DRY_RUN = Argument("dry_run", bool, default=False)
PREVIEW = Argument("preview", bool, default=False)
WITH_STATE = Argument("with_state", bool, default=False)
REQUEST_ID = Argument("request_id", Name, default="")


def one_line(message: str) -> str:
    """Return the user's reason for a change, folded into one line."""
    message = " ".join(message.split())
    if len(message) > MESSAGE_MAX:
        raise usage_error(
            f"--message has {len(message)} characters; at most {MESSAGE_MAX} are"
            " allowed"
        )
    return message


def expiry(until_wall: float | None, now_wall: float) -> float | None:
    """Return the Unix time at which a hold expires, or None for never."""
    if until_wall is not None and until_wall <= now_wall:
        raise usage_error(
            "the expiry time is in the past by the clock of the responding node",
            "if it should not be, check the clocks: clusterctl cluster health",
        )
    return until_wall


def known_member(name: str, state: Replicated) -> Member:
    """Return the member called `name`, or raise RequestRefusedError."""
    if (member := state.member(NodeName(name))) is not None:
        return member
    if state.configuration.top_of(ResourceName(name)) is not None:
        text = f"{name} is a resource, not a node"
        raise request_error("E-UNKNOWN-NODE", text, _ORDER_HINT, Exit.NOT_FOUND)
    raise unknown_node(name, [each.name for each in state.members])


def known_node(name: str, state: Replicated) -> NodeName:
    """Return `name` if it is a member; otherwise raise RequestRefusedError."""
    return known_member(name, state).name


def known_resource(name: str, state: Replicated) -> ResourceName:
    """Return `name` if it is a resource; otherwise raise RequestRefusedError."""
    if state.configuration.top_of(ResourceName(name)) is None:
        if state.member(NodeName(name)) is not None:
            text = f"{name} is a node, not a resource"
            raise request_error("E-UNKNOWN-RES", text, _ORDER_HINT, Exit.NOT_FOUND)
        raise unknown_resource(name, all_names(state))
    return ResourceName(name)


def known_nodes(names: Texts, state: Replicated) -> Nodes:
    """Return `names` without duplicates, if all of them are members."""
    return tuple(known_node(each, state) for each in dict.fromkeys(names))


_LOOKUPS: dict[object, Callable[[Any, Replicated], object]] = {
    NodeName: known_node,
    Nodes: known_nodes,
    ResourceName: known_resource,
}
