"""A random CIB under construction, with its random source and generated ids."""

import random
from dataclasses import dataclass, field
from xml.etree.ElementTree import Element, SubElement


@dataclass(slots=True)
class Draft:
    """A CIB under construction; `ids` counts the generated ids."""

    rng: random.Random
    cib: Element
    nodes: list[str] = field(default_factory=list)
    tops: list[str] = field(default_factory=list)
    """Ids of top-level resources."""
    members: list[str] = field(default_factory=list)
    """Ids of primitives inside groups (not cloned)."""
    promotable: list[str] = field(default_factory=list)
    clones: list[str] = field(default_factory=list)
    groups: list[str] = field(default_factory=list)
    utilization: bool = False
    ids: int = 0

    def unique(self, stem: str) -> str:
        """Return a new unique XML id."""
        self.ids += 1
        return f"{stem}-{self.ids}"

    def chance(self, probability: float) -> bool:
        """Return true with this probability."""
        return self.rng.random() < probability

    def section(self, path: str) -> Element:
        """Return a part of the configuration that is always there."""
        found = self.cib.find(path)
        assert found is not None, path
        return found


def pairs(
    draft: Draft, parent: Element, tag: str, values: dict[str, str], block: str = ""
) -> None:
    """Add a block of nvpairs."""
    element = SubElement(parent, tag, {"id": block or draft.unique(tag[:4])})
    for name, value in values.items():
        SubElement(
            element, "nvpair", {"id": draft.unique("nv"), "name": name, "value": value}
        )
