"""Building blocks of the configuration schema: `Field`, `Shape` and value types."""

from dataclasses import dataclass
from enum import Enum


class Kind(Enum):
    """The type of a field; the value is its name in messages and documentation."""

    FLAG = "boolean"
    INTEGER = "integer"
    DURATION = "duration"
    SCORE = "score"
    WORD = "word"
    NAME = "name"
    NODE = "node name"
    RESOURCE = "resource name"
    RESOURCES = "list of primitive resource names"
    NAMES = "list of names"
    NAME_LISTS = "mapping of names to lists of names"
    AGENT = "agent"
    TEXT = "text"
    TEXTS = "mapping of names to strings"
    TABLE = "mapping"
    TABLES = "mapping of names to mappings"
    OPERATIONS = (
        "mapping of each operation name to a mapping of options, or to a list of"
        " such mappings"
    )
    LIST = "list of mappings"
    TEXT_LIST = "string or list of strings"
    SHORT_TABLE = "text or mapping"
    SHORT_TABLES = "string, mapping, or list of strings and mappings"


@dataclass(frozen=True, slots=True)
class Field:
    """The schema of one key in a mapping.

    `default` is the YAML text used if the key is omitted. If it is None, the value
    stays unset and `unset` documents the effect. `minimum` and `maximum` bound numbers
    and durations (in seconds). `shape` names the schema of a nested mapping.
    """

    key: str
    kind: Kind
    description: str
    default: str | None = None
    unset: str = ""
    required: bool = False
    choices: tuple[str, ...] = ()
    minimum: float | None = None
    maximum: float | None = None
    shape: str = ""
    attribute: str = ""
    """The model attribute; if empty, the key with `-` replaced by `_`."""
    can_unset: bool = False
    """Whether the value `default` selects the scheduler's built-in value."""

    @property
    def name(self) -> str:
        """Return the attribute of the model that holds this field."""
        return self.attribute or self.key.replace("-", "_")


@dataclass(frozen=True, slots=True, kw_only=True)
class Shape:
    """The schema of one kind of mapping: its allowed keys."""

    name: str
    title: str
    description: str
    fields: tuple[Field, ...]

    def field(self, key: str) -> Field:
        """Return the field for `key`. Raises KeyError if the schema has none."""
        for each in self.fields:
            if each.key == key:
                return each
        raise KeyError(key)

    @property
    def allowed(self) -> tuple[str, ...]:
        """Return all keys in the order of the documentation."""
        return tuple(each.key for each in self.fields)


def choices_of(enum: type[Enum]) -> tuple[str, ...]:
    """Return an enum's values as they are written in YAML."""
    return tuple(str(each.value) for each in enum)


def count_field(key: str, description: str, unset: str, attribute: str = "") -> Field:
    """Return an optional field for a number of clone instances or replicas."""
    return Field(
        key,
        Kind.INTEGER,
        description,
        unset=unset,
        minimum=0,
        maximum=10_000,
        attribute=attribute,
    )
