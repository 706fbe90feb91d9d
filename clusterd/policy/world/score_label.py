"""`Label`, which says why a component of a placement score was added."""

from typing import NamedTuple


class Label(NamedTuple):
    """A text for people, and the id of the scheduler rule, by which code decides."""

    text: str
    rule: str
