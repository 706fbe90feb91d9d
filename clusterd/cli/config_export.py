"""Export a configuration as canonical YAML or as `clusterctl` commands."""

import shlex
from collections.abc import Iterator

from clusterd.config.editing.document import (
    EditError,
    Entry,
    Form,
    Node,
    Path,
    YamlDocument,
)
from clusterd.config.editing.merging import tree_of
from clusterd.config.emitter import inline
from clusterd.config.findings import ALL_FINDINGS
from clusterd.config.loader import load
from clusterd.config.writer import write

_SECTION_ORDER = (
    *("cluster", "nodes", "defaults", "operation-defaults", "resources", "groups"),
    *("clones", "bundles", "load-balancers", "load-balancer-api"),
    *("tags", "constraints", "fencing-levels"),
)
"""Each section refers only to objects that earlier sections create."""

_LOCATION_KEYWORDS = ("prefers", "avoids", "requires")


def canonical_text(text: str) -> str:
    """Return the configuration in canonical form. Raises EditError."""
    found = load(
        text, file="configuration", metadata=None, accepted=ALL_FINDINGS
    ).configuration
    if found is None:
        raise EditError("the configuration has errors; run: clusterctl config validate")
    return write(found)


def export_commands(text: str) -> Iterator[str]:
    """Yield the commands that recreate this configuration on an empty cluster.

    Settings without a command of their own use `config set`. Raises EditError.
    """
    document = YamlDocument.of(text)
    writer = _CommandWriter(document)
    for section in _SECTION_ORDER:
        node = document.find((section,))
        if node is not None and not node.is_empty:
            for words in writer.section(section, node):
                yield shlex.join(["clusterctl", *words])


class _CommandWriter:
    """Converts configuration sections to command arguments."""

    def __init__(self, document: YamlDocument) -> None:
        self._document = document

    def section(self, name: str, node: Node) -> Iterator[list[str]]:
        """Yield the arguments of each command for one section."""
        if name == "fencing-levels":
            yield self._set((name,), node)
            return
        writers = {
            "resources": self._resource,
            "groups": self._group,
            "clones": self._clone,
            "tags": self._tag,
            "constraints": self._constraints,
        }
        for each in node.entries:
            if name in writers:
                yield from writers[name](each)
            else:
                yield self._set((name, each.key), each.value)

    def _resource(self, entry: Entry) -> Iterator[list[str]]:
        path: Path = ("resources", entry.key)
        agent = entry.value.entry("agent")
        if agent is None or entry.value.form is Form.ALIAS:
            yield self._set(path, entry.value)
            return
        words = ["resource", "create", entry.key, agent.value.text]
        rest: list[list[str]] = []
        for field in entry.value.entries:
            if field.key == "agent":
                continue
            arguments = _create_arguments(field)
            words += arguments or ()
            if arguments is None:
                rest.append(self._set((*path, field.key), field.value))
        yield words
        yield from rest

    def _clone(self, entry: Entry) -> Iterator[list[str]]:
        child = entry.value.entry("resource")
        if child is None:
            yield self._set(("clones", entry.key), entry.value)
            return
        others = [each for each in entry.value.entries if each is not child]
        flat = [each for each in others if each.value.form is Form.SCALAR]
        fields = [f"{each.key}={each.value.text}" for each in flat]
        name = child.value.text
        named = [] if entry.key == f"{name}-clone" else ["--name", entry.key]
        yield ["clone", "create", name, *fields, *named]
        for each in others:
            if each not in flat:
                yield self._set(("clones", entry.key, each.key), each.value)

    def _tag(self, entry: Entry) -> Iterator[list[str]]:
        yield ["tag", "add", entry.key, *_names(entry)]

    def _group(self, entry: Entry) -> Iterator[list[str]]:
        for field in entry.value.entries:
            if field.key == "members":
                yield ["group", "create", entry.key, *_names(field)]
        for field in entry.value.entries:
            if field.key != "members":
                yield self._set(("groups", entry.key, field.key), field.value)

    def _constraints(self, kind: Entry) -> Iterator[list[str]]:
        found = [_constraint(each.value) for each in kind.value.entries]
        if None in found:  # A list can only be set as a whole.
            yield self._set(("constraints", kind.key), kind.value)
            return
        for words in found:
            yield ["constraint", *(words or ())]

    def _set(self, path: Path, node: Node) -> list[str]:
        place = "/".join(str(each) for each in path)
        return ["config", "set", f"{place}={inline(tree_of(self._document, node))}"]


def _names(entry: Entry) -> Iterator[str]:
    return (each.value.text for each in entry.value.entries)


def _create_arguments(field: Entry) -> list[str] | None:
    """Return a field as arguments of `resource create`, or None if it has no option."""
    entries = field.value.entries
    if field.key == "operations":
        operations = [_operation(each) for each in entries]
        return (
            None
            if None in operations
            else [word for each in operations for word in each or ()]
        )
    if any(not _is_simple(each.value) for each in entries):
        return None
    pairs = [f"{each.key}={each.value.text}" for each in entries]
    if field.key == "params":
        return pairs
    if field.key == "meta":
        return [word for each in pairs for word in ("--meta", each)]
    return None


def _operation(entry: Entry) -> list[str] | None:
    fields = entry.value.entries
    if entry.value.form is not Form.MAPPING or any(
        not _is_simple(each.value) or "," in each.value.text for each in fields
    ):
        return None
    settings = ",".join(f"{each.key}={each.value.text}" for each in fields)
    return ["--op", entry.key, settings]


def _is_simple(node: Node) -> bool:
    """Return whether the value can be an argument; a leading `@` would name a file."""
    return node.form is Form.SCALAR and node.text != "" and node.text[0] != "@"


def _constraint(node: Node) -> list[str] | None:
    """Return the arguments after `constraint`, or None if no command fits."""
    if any(each.value.form is not Form.SCALAR for each in node.entries):
        return None
    fields = {each.key: each.value.text for each in node.entries}
    words = _pop_positional(fields)
    if words is None:
        return None
    return [*words, *(f"{key}={value}" for key, value in fields.items())]


def _pop_positional(fields: dict[str, str]) -> list[str] | None:
    """Remove the fields that are positional arguments and return those arguments."""
    if {"first", "then"} <= fields.keys():
        return ["order", fields.pop("first"), "then", fields.pop("then")]
    if "resource" not in fields:
        return None
    if "with" in fields:
        return ["colocate", fields.pop("resource"), "with", fields.pop("with")]
    if "apart-from" in fields:
        return ["separate", fields.pop("resource"), fields.pop("apart-from")]
    word = next((each for each in _LOCATION_KEYWORDS if each in fields), None)
    if word is None:
        return None
    return ["location", fields.pop("resource"), word, fields.pop(word)]
