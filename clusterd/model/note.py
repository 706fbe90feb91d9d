"""`Note`, a structured log record that pure code returns instead of logging."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import IntEnum


class Level(IntEnum):
    """Log levels. A failover logs fewer than 20 lines at NOTICE."""

    DEBUG = 10
    INFO = 20
    NOTICE = 25
    WARNING = 30
    ERROR = 40


@dataclass(frozen=True, slots=True, kw_only=True)
class Note:
    """A log event with fields: `Note(name="node-lost", fields={"node": "n1"})`."""

    name: str
    level: Level = Level.INFO
    text: str = ""
    fields: Mapping[str, str] = field(default_factory=dict)
