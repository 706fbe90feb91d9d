"""Expand a configuration file that has `include` or `variables`.

    include: [common.yaml]
    variables: {vip: 203.0.113.10}

The including file overrides included files field by field, and its variables override
theirs. Constraint lists are concatenated. `$${name}` is a literal `${name}`.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from typing import TypeAlias

from clusterd.config.diagnostic import Code, Diagnostic
from clusterd.config.includes import DIRECTIVES
from clusterd.config.includes.output import Expanded, write_lines
from clusterd.config.includes.source import Source
from clusterd.config.includes.tree import Origin, Table, is_empty, overlay
from clusterd.config.includes.variables import (
    Declared,
    LimitError,
    Substitution,
    Usage,
    Variables,
)
from clusterd.config.report import START, suggestion
from clusterd.config.yaml_tree import (
    SIZE_MAX,
    MappingNode,
    Node,
    Scalar,
    SequenceNode,
    decode,
    kind_of,
)

DEPTH_MAX = 8
"""Levels of files below the outermost one."""

INCLUDES_MAX = 1000
"""Inclusions in one configuration; a file counts each time it is named."""

ReadInclude: TypeAlias = Callable[[str, str], tuple[str, bytes]]
"""Given an `include` entry and the file that has it, returns a name and the content.

One file must always get the same name. Raises IncludeReadError.
"""

_DIRECTIVE = re.compile(r"^(include|variables):", re.MULTILINE)


class IncludeReadError(Exception):
    """An included file cannot be read; the message says which and why."""


class ExpansionError(Exception):
    """The files have errors, which `diagnostics` locates."""

    def __init__(self, diagnostics: tuple[Diagnostic, ...]) -> None:
        super().__init__(diagnostics[0].message)
        self.diagnostics = diagnostics


class UnknownVariableError(Exception):
    """A variable was given that no file declares or uses."""


def expand(
    name: str, data: bytes, read: ReadInclude, given: Mapping[str, str]
) -> Expanded:
    """Merge the includes of the file `name` and substitute its variables.

    `given` overrides the variables of all files. A file without includes and variables
    is returned unchanged and unchecked. Raises ExpansionError or UnknownVariableError.
    """
    text = data.decode("utf-8", "surrogateescape")
    if not given and not any(key in text for key in DIRECTIVES):
        return Expanded(text)
    source = Source(name, text.removeprefix("\ufeff"))
    if not given and not _has_directives(source):
        return Expanded(text)
    _decode(name, data)
    return _Expansion(source, read).run(given)


def _has_directives(source: Source) -> bool:
    if source.root is None:
        return _DIRECTIVE.search(source.text) is not None
    return any(_value_of(source.root, key) is not None for key in DIRECTIVES)


def _decode(name: str, data: bytes) -> str:
    text, report = decode(data, name)
    if report is not None:
        raise ExpansionError(report.diagnostics())
    return text


def _value_of(root: Node, key: str) -> Node | None:
    entries = root.entries if isinstance(root, MappingNode) else ()
    return next((value for name, value in entries if name.text == key), None)


class _Expansion:
    """The files of one configuration. Each is parsed once."""

    def __init__(self, top: Source, read: ReadInclude) -> None:
        self._top = top
        self._read = read
        self._sources = {top.name: top}
        self._placeholders: dict[str, Source] = {}
        """Included files that have only comments."""
        self._usage = Usage()
        self._count = 0

    def run(self, given: Mapping[str, str]) -> Expanded:
        """Return the merged text. Raises ExpansionError or UnknownVariableError."""
        try:
            self._usage.charge(
                min(len(self._top.text), SIZE_MAX), self._top.report, START
            )
            root = self._table(self._top, given, (self._top.name,))
            self._check_content(root)
            _check_given(given, self._usage.names)
            return self._write(root)
        except RecursionError:  # Overlays can chain the aliases of many files.
            self._top.report.error(
                Code.TOO_LARGE, "YAML aliases are nested too deeply", START
            )
        except LimitError:
            pass
        raise ExpansionError(self._diagnostics())

    def _diagnostics(self) -> tuple[Diagnostic, ...]:
        hint = (
            "remove the file from `include`, or write `{}` into it if it is meant to"
            " be empty"
        )
        return tuple(
            replace(each, hint=hint)
            if each.code is Code.EMPTY and source is not self._top
            else each
            for source in self._sources.values()
            for each in source.diagnostics()
        )

    def _check_content(self, root: Table) -> None:
        """Reject errors, and a result that would remove every resource by accident."""
        resources = root.entries.get("resources")
        if resources is None or is_empty(resources.value):
            self._sources |= self._placeholders
        if not root.entries and not self._diagnostics():
            message = "the file and its includes contain no configuration"
            self._top.report.error(Code.EMPTY, message, START)
        if found := self._diagnostics():
            raise ExpansionError(found)

    def _write(self, root: Table) -> Expanded:
        tail = self._top.comments_above(len(self._top.lines) + 1)
        lines = write_lines(root, [*filter(None, tail)])
        text = "".join(f"{each}\n" for each in lines)
        if len(text) > SIZE_MAX:
            message = (
                f"the expanded configuration has {len(text)} characters; the limit is"
                f" {SIZE_MAX}"
            )
            self._top.report.error(Code.TOO_LARGE, message, START)
            raise LimitError
        return Expanded(text, lines, {k: v.lines for k, v in self._sources.items()})

    def _table(
        self, source: Source, inherited: Variables, stack: tuple[str, ...]
    ) -> Table:
        """Return the merged tree of a file and everything that it includes."""
        merged, root = Table(Origin(source.name, START)), source.root
        if not isinstance(root, MappingNode):
            if root is not None:
                message = f"the file must be a mapping, not {kind_of(root)}"
                source.report.error(Code.BAD_VALUE, message, root.span)
            return merged
        declared = _declarations(source, root)
        self._usage.names.update(declared)
        variables = {**declared, **inherited}
        substitution = Substitution(source, variables, self._usage)
        for entry in _include_entries(source, root):
            included = self._include(source, entry, substitution, stack)
            if included is not None:
                overlay(
                    merged, self._table(included, variables, (*stack, included.name))
                )
        overlay(merged, substitution.root_table(root))
        return merged

    def _include(
        self,
        source: Source,
        entry: Scalar,
        substitution: Substitution,
        stack: tuple[str, ...],
    ) -> Source | None:
        """Return the file that an entry names, or None. Raises LimitError."""
        report = source.report
        self._count += 1
        if self._count > INCLUDES_MAX:
            message = f"files are included more than {INCLUDES_MAX} times"
            report.error(Code.TOO_LARGE, message, entry.span)
            raise LimitError
        try:
            name, data = self._read(substitution.text(entry), source.name)
        except IncludeReadError as error:
            report.error(Code.INCLUDE, f"cannot include {error}", entry.span)
            return None
        if name in stack:
            chain = " -> ".join((*stack[stack.index(name) :], name))
            report.error(Code.INCLUDE, f"circular include: {chain}", entry.span)
            return None
        if len(stack) > DEPTH_MAX:
            message = f"includes are nested more than {DEPTH_MAX} levels deep"
            report.error(Code.TOO_LARGE, message, entry.span)
            raise LimitError
        self._usage.charge(len(data), report, entry.span)
        return self._parse(name, data)

    def _parse(self, name: str, data: bytes) -> Source | None:
        if name not in self._sources and name not in self._placeholders:
            source = Source(name, _decode(name, data))
            # A blank file may have been truncated; comments show that it is intended.
            codes = [each.code for each in source.diagnostics()]
            is_placeholder = codes == [Code.EMPTY] and "#" in source.text
            (self._placeholders if is_placeholder else self._sources)[name] = source
        return self._sources.get(name)


def _declarations(source: Source, root: MappingNode) -> dict[str, Declared]:
    node = _value_of(root, "variables")
    if isinstance(node, MappingNode):
        return {key.text: Declared(source, value) for key, value in node.entries}
    if node is not None and not (isinstance(node, Scalar) and node.is_null):
        message = f"`variables` must be a mapping, not {kind_of(node)}"
        source.report.error(Code.VARIABLE, message, node.span, "write `NAME: VALUE`")
    return {}


def _include_entries(source: Source, root: MappingNode) -> Iterator[Scalar]:
    node = _value_of(root, "include")
    if node is None or (isinstance(node, Scalar) and node.is_null):
        return
    for item in node.items if isinstance(node, SequenceNode) else (node,):
        if isinstance(item, Scalar) and not item.is_null:
            yield item
        else:
            message = f"`include` takes file names, not {kind_of(item)}"
            source.report.error(Code.INCLUDE, message, item.span)


def _check_given(given: Collection[str], known: Collection[str]) -> None:
    for name in given:
        if name not in known:
            hint = suggestion(name, known)
            message = (
                f"variable `{name}` is neither declared nor used in the configuration"
            )
            raise UnknownVariableError(f"{message}; {hint}" if hint else message)
