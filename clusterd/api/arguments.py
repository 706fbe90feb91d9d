"""Read and validate the arguments of an API request."""

from collections.abc import Mapping

from clusterd.api.errors import (
    request_error,
    unknown_node,
    unknown_resource,
    usage_error,
)
from clusterd.api.protocol import Exit, Json
from clusterd.model.membership import Member
from clusterd.model.names import NAME_RULE, NodeName, ResourceName, is_valid_name
from clusterd.model.user import Role
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import all_names

MESSAGE_MAX = 500
"""Maximum length of a `-m` message, which `status` prints on one line."""
ITEMS_MAX = 4096
"""Maximum length of a list argument; handlers work on each item in the event loop."""
_ORDER_HINT = "check the argument order: the resource comes first, then the node"


class Arguments:
    """Typed access to request arguments; invalid ones raise RequestRefusedError."""

    def __init__(self, data: Mapping[str, Json]) -> None:
        self._data = data

    def text(self, key: str) -> str:
        """Return a required, non-empty string."""
        value = self.optional_text(key)
        if not value:
            raise usage_error(f"`{key}` is missing")
        return value

    def optional_text(self, key: str) -> str | None:
        """Return a string, or None if it is absent."""
        value = self._data.get(key)
        if value is None or isinstance(value, str):
            return value
        raise usage_error(f"`{key}` must be a string")

    def name(self, key: str) -> str | None:
        """Return a valid node, cluster or user name, or None if it is absent."""
        name = self.optional_text(key)
        if not name:
            return None
        if not is_valid_name(name):
            raise usage_error(f'invalid name "{name}"', NAME_RULE)
        return name

    def texts(self, key: str) -> tuple[str, ...]:
        """Return a list of strings; empty if it is absent."""
        value = self._data.get(key)
        if value is None:
            return ()
        if isinstance(value, list) and len(value) > ITEMS_MAX:
            raise usage_error(
                f"`{key}` has {len(value)} items; at most {ITEMS_MAX} are allowed"
            )
        if not isinstance(value, list) or not all(isinstance(e, str) for e in value):
            raise usage_error(f"`{key}` must be a list of strings")
        return tuple(map(str, value))

    def raw(self, key: str) -> Json:
        """Return a value unchecked; None if it is absent."""
        return self._data.get(key)

    def flag(self, key: str, *, default: bool = False) -> bool:
        """Return a boolean, or `default` if it is absent."""
        value = self._data.get(key)
        if value is None:
            return default
        if not isinstance(value, bool):
            raise usage_error(f"`{key}` must be true or false")
        return value

    def number(self, key: str) -> float | None:
        """Return a number, or None if it is absent."""
        value = self._data.get(key)
        if value is None:
            return None
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise usage_error(f"`{key}` must be a number")
        return float(value)

    def integer(self, key: str) -> int | None:
        """Return a whole number, or None if it is absent."""
        value = self.number(key)
        if value is None:
            return None
        if value != int(value):
            raise usage_error(f"`{key}` must be a whole number")
        return int(value)

    def role(self) -> Role | None:
        """Return the argument `role`, or None if it is absent."""
        text = self.optional_text("role")
        try:
            return Role(text) if text else None
        except ValueError:
            roles = ", ".join(each.value for each in Role)
            raise usage_error(f'unknown role "{text}"', f"known: {roles}") from None

    def message(self) -> str:
        """Return the user's reason for the change, folded into one line."""
        message = " ".join((self.optional_text("message") or "").split())
        if len(message) > MESSAGE_MAX:
            raise usage_error(
                f"--message has {len(message)} characters; at most {MESSAGE_MAX} are"
                " allowed"
            )
        return message

    def expiry(self, now_wall: float) -> float | None:
        """Return the Unix time at which a hold expires, or None for never."""
        until = self.number("until_wall")
        if until is not None and until <= now_wall:
            raise usage_error("the expiry time is in the past")
        return until

    def node(self, key: str, state: Replicated) -> NodeName | None:
        """Return the name of a member, or None if the argument is absent."""
        name = self.optional_text(key)
        return None if name is None else known_node(name, state)

    def resource(self, key: str, state: Replicated) -> ResourceName | None:
        """Return the name of a resource, or None if the argument is absent."""
        name = self.optional_text(key)
        return None if name is None else known_resource(name, state)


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
