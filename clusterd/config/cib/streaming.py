"""The XML tree of a CIB, grown without the histories of resources.

They are nine tenths of a large CIB, and an element takes ten times the memory of what
is remembered of it: each is read and cut off as soon as it is complete.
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
    """Makes attributes that share their names, and equal texts."""

    def __init__(self) -> None:
        self._places: dict[tuple[str, ...], dict[str, int]] = {}
        self._texts: dict[str, str] = {}

    def attributes(self, element: Element) -> PackedMapping:
        """Return every attribute but those of foreign namespaces."""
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
        """Return what one node did with the resource `name`."""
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
    """A tree, and what was cut off."""

    root: Element
    histories: dict[Element, list[HistoryResource | Element]]
    """By the element they were in, in document order. Those that a reader may have to
    say something about are elements, and still in the tree."""
    packer: AttributePacker


@dataclass(slots=True)
class _HistoryCollector:
    packer: AttributePacker = field(default_factory=AttributePacker)
    histories: dict[Element, list[HistoryResource | Element]] = field(
        default_factory=dict
    )
    _cut: Element | None = None

    def take(self, element: Element) -> None:
        """Read a history that is complete."""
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
        """Cut off the last one. Not earlier: the parser was still at it."""
        parent = None if self._cut is None else self._cut.getparent()
        if self._cut is not None and parent is not None:
            parent.remove(self._cut)
        self._cut = None


def parse_tree(text: bytes) -> ParsedTree:
    """Return the tree of `text`. Raises XMLSyntaxError.

    Nothing outside the text is loaded and no entity is expanded.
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
    # The stubs of lxml know no type for it.
    line: object = element.sourceline
    return line if isinstance(line, int) else 0
