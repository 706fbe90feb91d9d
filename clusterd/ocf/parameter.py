"""Typed agent parameters; one declaration drives parsing, validation and metadata.

A parameter is a class attribute of an agent and reads as a value of its type:

    port = Integer(8080, minimum=1, maximum=65535, help="TCP port.")
    ...
    connect(self.port)   # an int
"""

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from typing import Protocol

    class _HasValues(Protocol):
        """An agent, as its parameters see it."""

        values: dict[str, object]


_TRUE = ("1", "true", "yes", "on", "y")
_FALSE = ("0", "false", "no", "off", "n")
# Longest first, so that `ms` is not taken for `s`.
_UNITS = (
    ("msec", 0.001),
    ("ms", 0.001),
    ("min", 60.0),
    ("sec", 1.0),
    ("hr", 3600.0),
    ("s", 1.0),
    ("m", 60.0),
    ("h", 3600.0),
)


class Parameter:
    """Base class of the parameter types.

    `default` is written as a user would write it; with None an unset value reads as
    empty. Parameters with the same `unique_group` must together differ between
    resources. `private` values are never shown.
    """

    kind = "string"
    """The content type in the metadata."""

    def __init__(
        self,
        default: str | None = None,
        *,
        help: str,  # noqa: A002  # The usual name in option parsers.
        required: bool = False,
        unique_group: str = "",
        reloadable: bool = False,
        private: bool = False,
    ) -> None:
        self.name = ""
        self.default = default
        self.help = help
        self.required = required
        self.unique_group = unique_group
        self.reloadable = reloadable
        self.private = private

    def __set_name__(self, owner: type, name: str) -> None:
        """Record the attribute name as the parameter's name."""
        self.name = name

    @property
    def choices(self) -> tuple[str, ...]:
        """The allowed values of a `Choice`; empty for other types."""
        return ()

    def parse(self, text: str) -> object:
        """Convert text to the value; raise ValueError saying what is expected."""
        return text


class Text(Parameter):
    """A string without surrounding whitespace; empty if unset."""

    def parse(self, text: str) -> str:
        """Strip surrounding whitespace."""
        return text.strip()

    def __get__(self, agent: "_HasValues", owner: type | None = None) -> str:
        """Return the value on this agent."""
        value = agent.values[self.name]
        assert isinstance(value, str)
        return value


class Choice(Text):
    """One of a fixed list of values."""

    kind = "select"

    def __init__(
        self,
        *choices: str,
        default: str,
        help: str,  # noqa: A002  # As in Parameter.
        reloadable: bool = False,
        unique_group: str = "",
    ) -> None:
        super().__init__(
            default, help=help, reloadable=reloadable, unique_group=unique_group
        )
        self._choices = choices

    @property
    def choices(self) -> tuple[str, ...]:
        """The allowed values."""
        return self._choices

    def parse(self, text: str) -> str:
        """Accept one of the choices, ignoring case."""
        word = text.strip().lower()
        if word not in self._choices:
            raise ValueError(f"must be one of {', '.join(self._choices)}")
        return word


class Integer(Parameter):
    """An integer with optional bounds; 0 if unset and without a default."""

    kind = "integer"

    def __init__(
        self,
        default: int | None = None,
        *,
        help: str,  # noqa: A002  # As in Parameter.
        minimum: int | None = None,
        maximum: int | None = None,
        required: bool = False,
        unique_group: str = "",
        reloadable: bool = False,
    ) -> None:
        super().__init__(
            None if default is None else str(default),
            help=help,
            required=required,
            unique_group=unique_group,
            reloadable=reloadable,
        )
        self.minimum = minimum
        self.maximum = maximum

    def parse(self, text: str) -> int:
        """Read decimal digits; empty is 0."""
        try:
            number = int(text or "0")
        except ValueError:
            raise ValueError("must be a whole number") from None
        if self.minimum is not None and number < self.minimum and text:
            raise ValueError(f"must be at least {self.minimum}")
        if self.maximum is not None and number > self.maximum:
            raise ValueError(f"must be at most {self.maximum}")
        return number

    def __get__(self, agent: "_HasValues", owner: type | None = None) -> int:
        """Return the value on this agent."""
        value = agent.values[self.name]
        assert isinstance(value, int)
        return value


class Flag(Parameter):
    """A boolean, in any of the spellings that Pacemaker accepts."""

    kind = "boolean"

    def parse(self, text: str) -> bool:
        """Read true/false, yes/no, on/off, 1/0; empty is false."""
        word = text.strip().lower()
        if word in _TRUE:
            return True
        if word in _FALSE or not word:
            return False
        raise ValueError("must be yes or no")

    def __get__(self, agent: "_HasValues", owner: type | None = None) -> bool:
        """Return the value on this agent."""
        value = agent.values[self.name]
        assert isinstance(value, bool)
        return value


class Seconds(Parameter):
    """A duration such as `3`, `250ms`, `2min` or `1h`, read as seconds.

    0.0 if unset and without a default.
    """

    def parse(self, text: str) -> float:
        """Read a number with an optional unit; never negative."""
        return parse_seconds(text) if text.strip() else 0.0

    def __get__(self, agent: "_HasValues", owner: type | None = None) -> float:
        """Return the value on this agent."""
        value = agent.values[self.name]
        assert isinstance(value, float)
        return value


def parse_seconds(text: str) -> float:
    """Parse a duration into seconds; raise ValueError if it is invalid."""
    number, factor = text.strip().lower(), 1.0
    for unit, seconds in _UNITS:
        if number.endswith(unit):
            number, factor = number[: -len(unit)].strip(), seconds
            break
    try:
        span = float(number) * factor
    except ValueError:
        raise ValueError("must be a duration such as 3s, 250ms or 2min") from None
    if not 0 <= span < float("inf"):
        raise ValueError("must be a duration of zero or more")
    return span
