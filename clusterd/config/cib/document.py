"""The XML document of a CIB: parsed safely, with places and `id-ref` resolved.

The text may come from a stranger. Nothing outside it is ever loaded, no entity is
expanded, and size, depth and what `id-ref` multiplies are bounded.
"""

import re
from collections.abc import Iterator
from typing import TypeAlias, cast

from lxml import etree

from clusterd.config.cib.errors import CibDiagnostics
from clusterd.config.cib.streaming import ParsedTree, parse_tree
from clusterd.config.diagnostic import Code

SIZE_MAX = 128 << 20
"""Bytes. Pacemaker's own largest clusters have a few million."""

DIGITS_MAX = 1_000
"""Digits in a row; a number of that length means nothing anywhere."""

TAGS_MAX = 4_000_000
"""Start and end tags: an element costs a hundred times its shortest text."""

COPIED_MAX = 200_000
"""Elements that all `id-ref` together may stand for."""

_PLACE = re.compile(r", line [0-9]+, column [0-9]+$")
"""What libxml2 adds to its messages; the diagnostic says it better."""

_IDENTITY = frozenset({"id", "id-ref"})

Element: TypeAlias = etree._Element  # noqa: SLF001  # lxml has no public name for it


class Document:
    """One parsed CIB. `root` holds elements only: no comments, no instructions."""

    def __init__(self, tree: ParsedTree, diagnostics: CibDiagnostics) -> None:
        self.root = tree.root
        self.histories = tree.histories
        """What nodes remember, by the `<lrm_resources>` it was in."""
        self.packer = tree.packer
        self.diagnostics = diagnostics
        self._by_id: dict[tuple[str, str], Element] | None = None
        self._copied = 0

    def children(self, parent: Element, *tags: str) -> Iterator[Element]:
        """Yield the children with one of `tags`, each `id-ref` resolved (INP-4)."""
        for each in parent.iterchildren(*tags):
            found = self.resolved(each)
            if found is not None:
                yield found

    def resolved(self, element: Element) -> Element | None:
        """Return what `element` stands for; None for a dangling `id-ref` (INP-4)."""
        name = element.get("id-ref")
        if name is None:
            return element
        found = self._index().get((element.tag, name))
        if found is None:
            self.diagnostics.warn(
                Code.CIB_REFERENCE,
                f"no `<{element.tag}>` has the id `{name}`; the reference is ignored",
                line_of(element),
                mark=f'id-ref="{name}"',
            )
            return None
        self._count(found)
        return found

    def warn(
        self,
        code: Code,
        message: str,
        element: Element,
        *,
        mark: str = "",
        hint: str = "",
    ) -> None:
        """Add a remark on `element`; `mark` is what to underline, else its tag."""
        self.diagnostics.warn(
            code, message, line_of(element), mark=mark or f"<{element.tag}", hint=hint
        )

    def _index(self) -> dict[tuple[str, str], Element]:
        if self._by_id is None:
            self._by_id = {}
            for each in self.root.iter():
                name = each.get("id")
                if name is not None:
                    self._by_id.setdefault((each.tag, name), each)
        return self._by_id

    def _count(self, target: Element) -> None:
        """Refuse a CIB whose references multiply without end."""
        self._copied += sum(1 for _ in target.iter())
        if self._copied > COPIED_MAX:
            self.diagnostics.error(
                Code.CIB_UNSAFE,
                f"the `id-ref` of this CIB stand for more than {COPIED_MAX} elements",
                line_of(target),
                mark=f"<{target.tag}",
            )
            self.diagnostics.raise_if_errors()


def line_of(element: Element) -> int:
    """Return the line on which the start tag ends, from 1; 0 if unknown."""
    # The stubs of lxml know no type for it.
    line: object = element.sourceline
    return line if isinstance(line, int) else 0


def all_attributes(element: Element) -> dict[str, str]:
    """Return every attribute, the id too, but those of foreign namespaces."""
    written = cast("dict[str, str]", dict(element.items()))
    if "{" in "".join(written):  # No other name has one; the quick way to ask.
        return {name: value for name, value in written.items() if name[0] != "{"}
    return written


def attributes_of(
    element: Element, ignored: frozenset[str] = frozenset()
) -> dict[str, str]:
    """Return the attributes but id, id-ref, foreign namespaces and `ignored`."""
    return {
        name: value
        for name, value in all_attributes(element).items()
        if name not in _IDENTITY and name not in ignored
    }


def parse(text: bytes, file: str) -> Document:
    """Return the document. Raises CibError if the text is no safe XML."""
    diagnostics = CibDiagnostics(file, text)
    _reject_unsafe(text, diagnostics)
    try:
        tree = parse_tree(text)
    except etree.XMLSyntaxError as error:
        _report_syntax_error(error, diagnostics)
    else:
        return Document(tree, diagnostics)
    raise diagnostics.to_error()


def _reject_unsafe(text: bytes, diagnostics: CibDiagnostics) -> None:
    if len(text) > SIZE_MAX:
        diagnostics.error(
            Code.CIB_UNSAFE, f"the text is longer than {SIZE_MAX >> 20} MiB", 1
        )
    elif text.count(b"<") > TAGS_MAX:
        diagnostics.error(Code.CIB_UNSAFE, f"the text has more than {TAGS_MAX} tags", 1)
    # No field of a CIB has such a number, and reading one costs its length squared.
    if endless := re.search(rb"\d{%d}" % DIGITS_MAX, text):
        diagnostics.error(
            Code.CIB_UNSAFE,
            f"a number has {DIGITS_MAX} digits or more",
            text.count(b"\n", 0, endless.start()) + 1,
        )
    # Entities live in a document type only; a CIB never has one.
    place = text.find(b"<!DOCTYPE")
    if place >= 0:
        diagnostics.error(
            Code.CIB_UNSAFE,
            "a CIB has no document type declaration",
            text.count(b"\n", 0, place) + 1,
            mark="<!DOCTYPE",
            hint="remove it, and write what its entities stand for",
        )
    diagnostics.raise_if_errors()


def _report_syntax_error(
    error: etree.XMLSyntaxError, diagnostics: CibDiagnostics
) -> None:
    line, column = error.position
    reason = _PLACE.sub("", error.msg or "").splitlines()
    diagnostics.error(
        Code.CIB_SYNTAX,
        f"not well-formed XML: {reason[0] if reason else 'the document is empty'}",
        line,
        column=column,
        hint="a CIB is a text in UTF-8, as `cibadmin --query` prints it",
    )
