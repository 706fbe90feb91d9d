"""Expand `include`, `variables` and `${name}` in a configuration file.

A file with these keys is expanded before it is loaded:

    include: [common.yaml]
    variables: {vip: 203.0.113.10}

The including file overrides included files field by field, and its variables override
theirs. Constraint lists are concatenated. `$${name}` is a literal `${name}`.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from difflib import get_close_matches

from clusterd.config.editing.document import EditError, Form, Node, Path, YamlDocument
from clusterd.config.editing.edits import add, put
from clusterd.config.editing.merging import copy_entry, merge_units, tree_of

DEPTH_MAX = 8
"""Deeper nesting is treated as a circular include."""

_KEYS = ("include", "variables")
_NAME = re.compile(r"\$(\$?)\{([A-Za-z_][A-Za-z0-9_-]*)\}")
_LISTS = ("constraints", "fencing-levels")


def expand_includes(
    text: str, read: Callable[[str], str], given: Mapping[str, str], depth: int = 0
) -> str:
    """Return the text with includes merged and variables substituted.

    `read` returns the text of an included file. A top-level text without includes or
    variables is returned unchanged. Raises EditError.
    """
    if depth > DEPTH_MAX:
        raise EditError(
            f"circular include, or includes nested more than {DEPTH_MAX} deep"
        )
    heads = {key: _top_level_block(text, key) for key in _KEYS}
    if not (depth or given or any(heads.values())):
        return text
    variables = {**_variables(heads["variables"]), **given}
    for head in heads.values():
        text = text.replace(head, "", 1) if head else text
    text = _substitute(text, variables)
    base = ""
    for name in _includes(_substitute(heads["include"], variables)):
        base = overlay(base, expand_includes(read(name), read, variables, depth + 1))
    return overlay(base, text)


def overlay(base: str, over: str) -> str:
    """Return `base` with the values of `over` applied. Raises EditError."""
    if not base.strip():
        return over
    document = YamlDocument.of(over)
    for path in merge_units(document):
        node = document.find(path)
        known = YamlDocument.of(base).find(path)
        assert node is not None, "merge_units returned this path"
        if path[0] in _LISTS and known is not None:
            for each in node.entries:
                base = add(base, path, tree_of(document, each.value))
        elif known is None or known.is_empty:
            base = copy_entry(base, over, path)
        else:
            for leaf, value in _leaves(node, path):
                base = put(base, leaf, tree_of(document, value))
    return base


def _leaves(node: Node, path: Path) -> Iterator[tuple[Path, Node]]:
    if node.form is Form.MAPPING and node.entries:
        for each in node.entries:
            yield from _leaves(each.value, (*path, each.key))
    else:
        yield path, node


def _top_level_block(text: str, key: str) -> str:
    """Return the text of a top-level key and its indented value."""
    found = re.search(rf"^{key}:.*(?:\n+[ \t-].*)*\n?", text, re.MULTILINE)
    return found[0] if found else ""


def _variables(head: str) -> dict[str, str]:
    node = YamlDocument.of(head).find(("variables",)) if head else None
    return {each.key: each.value.text for each in node.entries} if node else {}


def _includes(head: str) -> list[str]:
    node = YamlDocument.of(head).find(("include",)) if head else None
    if node is None or node.is_empty:
        return []
    return [each.value.text for each in node.entries] or [node.text]


def _substitute(text: str, variables: Mapping[str, str]) -> str:
    """Replace each `${name}` by its value, and `$${name}` by `${name}`."""

    def value(found: re.Match[str]) -> str:
        escaped, name = found.groups()
        if escaped:
            return found[0][1:]
        if name not in variables:
            near = get_close_matches(name, variables, n=1)
            tail = f"; did you mean {near[0]}?" if near else ""
            raise EditError(f"variable `${{{name}}}` is not defined{tail}")
        return variables[name]

    return _NAME.sub(value, text)
