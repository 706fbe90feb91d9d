"""Parse CIB XML safely and resolve `id-ref` references.

The input is untrusted: no external resource is loaded, no entity is expanded, and size,
depth and `id-ref` expansion are bounded.
"""

import re
from collections.abc import Iterator
from typing import TypeAlias, cast

from lxml import etree

from clusterd.config.cib.errors import CibDiagnostics
from clusterd.config.cib.streaming import ParsedTree, parse_tree
from clusterd.config.diagnostic import Code

SIZE_MAX = 128 << 20
"""Bytes. The largest Pacemaker clusters have CIBs of a few megabytes."""

DIGITS_MAX = 1_000
"""Consecutive digits; no valid CIB value is this long."""

TAGS_MAX = 4_000_000
"""Start and end tags; a parsed element takes 100 times its shortest text."""

COPIED_MAX = 200_000
"""Total number of elements that `id-ref` references may expand to."""

_PLACE = re.compile(r", line [0-9]+, column [0-9]+$")
"""The position suffix of libxml2 messages; the diagnostic shows it separately."""

_IDENTITY = frozenset({"id", "id-ref"})

Element: TypeAlias = etree._Element  # noqa: SLF001  # lxml has no public name for it


class Document:
    """A parsed CIB. `root` has no comments or processing instructions."""

    def __init__(self, tree: ParsedTree, diagnostics: CibDiagnostics) -> None:
        self.root = _as_cib(tree.root)
        self.histories = tree.histories
        """Resource histories, keyed by their `<lrm_resources>` element."""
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
        """Resolve an `id-ref` to its target; None if it is dangling (INP-4)."""
        name = element.get("id-ref")
        if name is None:
            return element
        found = self._index().get((element.tag, name))
        if found is None:
            message = (
                f"no `<{element.tag}>` has the id `{name}`; the reference is ignored"
            )
            self.warn(Code.CIB_REFERENCE, message, element, mark=f'id-ref="{name}"')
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
        """Record a warning at `element`, underlining `mark` or else its tag."""
        mark = mark or f"<{element.tag}"
        self.diagnostics.warn(code, message, line_of(element), mark=mark, hint=hint)

    def id_of(self, element: Element) -> str:
        """Return the element's id; without one, warn that it is ignored."""
        name = element.get("id", "")
        if not name:
            message = f"a `<{element.tag}>` has no id; it is ignored"
            self.warn(Code.CIB_LACKS, message, element)
        return name

    def _index(self) -> dict[tuple[str, str], Element]:
        if self._by_id is None:
            self._by_id = {}
            for each in self.root.iter():
                name = each.get("id")
                if name is not None:
                    self._by_id.setdefault((each.tag, name), each)
        return self._by_id

    def _count(self, target: Element) -> None:
        """Reject the CIB if its references expand to too many elements."""
        self._copied += sum(1 for _ in target.iter())
        if self._copied > COPIED_MAX:
            self.diagnostics.error(
                Code.CIB_UNSAFE,
                f"`id-ref` references expand to more than {COPIED_MAX} elements",
                line_of(target),
                mark=f"<{target.tag}",
            )
            self.diagnostics.raise_if_errors()


def _as_cib(root: Element) -> Element:
    """Wrap a bare `<configuration>`, as `pcs cluster cib --config` prints it."""
    if root.tag != "configuration":
        return root
    cib = root.makeelement("cib")
    cib.append(root)
    return cib


def line_of(element: Element) -> int:
    """Return the line on which the start tag ends, from 1; 0 if unknown."""
    # The lxml stubs do not type this attribute.
    line: object = element.sourceline
    return line if isinstance(line, int) else 0


def all_attributes(element: Element) -> dict[str, str]:
    """Return all attributes except those in foreign namespaces."""
    written = cast("dict[str, str]", dict(element.items()))
    if "{" in "".join(written):  # Fast check for namespaced names.
        return {name: value for name, value in written.items() if name[0] != "{"}
    return written


def attributes_of(
    element: Element, ignored: frozenset[str] = frozenset()
) -> dict[str, str]:
    """Return the attributes except id, id-ref, foreign ones and `ignored`."""
    return {
        name: value
        for name, value in all_attributes(element).items()
        if name not in _IDENTITY and name not in ignored
    }


def parse(text: bytes, file: str) -> Document:
    """Parse a CIB. Raises CibError if the XML is malformed or unsafe."""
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
            Code.CIB_UNSAFE, f"the CIB is larger than {SIZE_MAX >> 20} MiB", 1
        )
    elif text.count(b"<") > TAGS_MAX:
        diagnostics.error(Code.CIB_UNSAFE, f"the CIB has more than {TAGS_MAX} tags", 1)
    # Parsing an integer takes time quadratic in its length.
    if endless := re.search(rb"\d{%d}" % DIGITS_MAX, text):
        diagnostics.error(
            Code.CIB_UNSAFE,
            f"a number in the CIB is too long ({DIGITS_MAX} digits or more)",
            text.count(b"\n", 0, endless.start()) + 1,
        )
    # Entities can only be declared in a DOCTYPE, which a CIB never has.
    place = text.find(b"<!DOCTYPE")
    if place >= 0:
        diagnostics.error(
            Code.CIB_UNSAFE,
            "a document type declaration is not allowed in a CIB",
            text.count(b"\n", 0, place) + 1,
            mark="<!DOCTYPE",
            hint="remove the `<!DOCTYPE>` declaration and replace its entities with"
            " their values",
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
        hint="expected UTF-8 XML, as printed by `cibadmin --query`",
    )
