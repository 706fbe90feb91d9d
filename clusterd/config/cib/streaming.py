"""Parse CIB XML incrementally, extracting resource histories to save memory.

Histories are 90% of a large CIB, and an XML element takes ten times the memory of its
extracted data. Each is converted and removed from the tree once it is complete.
"""

from dataclasses import dataclass, field
from io import BytesIO
from typing import TypeAlias

from lxml import etree

from clusterd.model.cib import HistoryOp, HistoryResource
from clusterd.model.packed import PackedMapping

Element: TypeAlias = etree._Element  # noqa: SLF001  # As `document.Element`.
_HISTORY = "lrm_resource"
_PARENT = "lrm_resources"
_OPERATION = "lrm_rsc_op"


class AttributePacker:
    """Builds attribute mappings that share key tables and equal strings."""

    def __init__(self) -> None:
        self._places: dict[tuple[str, ...], dict[str, int]] = {}
        self._texts: dict[str, str] = {}

    def attributes(self, element: Element) -> PackedMapping:
        """Return all attributes except those in foreign namespaces."""
        # The stubs of lxml allow bytes as well.
        written = [(str(name), str(text)) for name, text in element.items()]
        own = [each for each in written if each[0][0] != "{"]
        names = tuple([name for name, _ in own])
        places = self._places.get(names)
        if places is None:
            places = {name: place for place, name in enumerate(names)}
            self._places[names] = places
        known = self._texts.setdefault
        return PackedMapping(places, tuple([known(text, text) for _, text in own]))

    def history(self, element: Element, name: str) -> HistoryResource:
        """Convert an `<lrm_resource>` to the history of resource `name`."""
        return HistoryResource(
            id=name,
            attributes=self.attributes(element),
            operations=tuple(
                HistoryOp(attributes=self.attributes(each), line=_line(each))
                for each in element.iterchildren(_OPERATION)
            ),
            line=_line(element),
        )


@dataclass(slots=True)
class ParsedTree:
    """An XML tree and the histories extracted from it."""

    root: Element
    histories: dict[Element, list[HistoryResource | Element]]
    """Keyed by parent element, in document order.

    Histories that may need a warning remain elements in the tree.
    """
    packer: AttributePacker


@dataclass(slots=True)
class _HistoryCollector:
    packer: AttributePacker = field(default_factory=AttributePacker)
    histories: dict[Element, list[HistoryResource | Element]] = field(
        default_factory=dict
    )
    _cut: Element | None = None

    def take(self, element: Element) -> None:
        """Extract a completely parsed history element."""
        self.clear()
        parent = element.getparent()
        if parent is None or parent.tag != _PARENT:
            return
        name = element.get("id", "")
        found = self.histories.setdefault(parent, [])
        if not name or not all(map(_is_plain, element)):
            found.append(element)
            return
        found.append(self.packer.history(element, name))
        self._cut = element

    def clear(self) -> None:
        """Remove the previous history element, which the parser has now left."""
        parent = None if self._cut is None else self._cut.getparent()
        if self._cut is not None and parent is not None:
            parent.remove(self._cut)
        self._cut = None


def parse_tree(text: bytes) -> ParsedTree:
    """Parse `text`. Raises XMLSyntaxError.

    No external resource is loaded and no entity is expanded.
    """
    collector = _HistoryCollector()
    events = etree.iterparse(
        BytesIO(text),
        events=("end",),
        tag=_HISTORY,
        encoding="utf-8",
        resolve_entities=False,
        no_network=True,
        load_dtd=False,
        remove_comments=True,
        remove_pis=True,
        huge_tree=False,
    )
    for _, element in events:
        collector.take(element)
    collector.clear()
    return ParsedTree(events.root, collector.histories, collector.packer)


def _is_plain(operation: Element) -> bool:
    return operation.tag == _OPERATION and len(operation) == 0


def _line(element: Element) -> int:
    # The lxml stubs do not type this attribute.
    line: object = element.sourceline
    return line if isinstance(line, int) else 0
