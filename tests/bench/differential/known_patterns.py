"""Input patterns that Pacemaker 2.1.5 handles differently in several ways at once.

No single old rule explains them. Such a difference is confirmed by removing the pattern
from the input: both schedulers must then agree on the rest.
"""

from collections.abc import Callable
from dataclasses import dataclass
from xml.etree.ElementTree import Element


@dataclass(frozen=True, slots=True, kw_only=True)
class Pattern:
    """A known difference, and a function that removes it from a CIB."""

    name: str
    rules: str
    remove: Callable[[Element], bool]
    """Returns whether there was any."""


def _remove_promoted_dependents(root: Element) -> bool:
    return _remove_colocations(root, lambda each: "rsc-role" in each.attrib)


def _remove_cycles(root: Element) -> bool:
    """Remove the colocations that form a cycle."""
    goes: dict[str | None, set[str | None]] = {}
    for each in root.iter("rsc_colocation"):
        goes.setdefault(each.get("rsc"), set()).add(each.get("with-rsc"))
    return _remove_colocations(
        root, lambda each: each.get("rsc") in _reached(each.get("with-rsc"), goes)
    )


def _reached(
    start: str | None, goes: dict[str | None, set[str | None]]
) -> set[str | None]:
    found: set[str | None] = set()
    ahead = [start]
    while ahead:
        each = ahead.pop()
        if each not in found:
            found.add(each)
            ahead += goes.get(each, ())
    return found


def _remove_colocations(root: Element, wanted: Callable[[Element], bool]) -> bool:
    constraints = root.find("configuration/constraints")
    found = [
        each
        for each in root.iter("rsc_colocation")
        if each.get("rsc") is not None and wanted(each)
    ]
    if constraints is None or not found:
        return False
    for each in found:
        constraints.remove(each)
    return True


PATTERNS = (
    Pattern(
        name="a promoted role depends on another resource",
        rules="PLC-50, PLC-119",
        remove=_remove_promoted_dependents,
    ),
    Pattern(
        name="resources depend on each other in a circle",
        rules="PLC-45 to PLC-63",
        remove=_remove_cycles,
    ),
)
