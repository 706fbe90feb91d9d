"""Find, remove and rename named objects and their references in configuration text."""

import fnmatch
from collections.abc import Iterator

from clusterd.config.editing.document import (
    EditError,
    Form,
    Node,
    Path,
    Plain,
    YamlDocument,
)
from clusterd.config.editing.edits import drop
from clusterd.config.editing.load_balancers import (
    GeneratedObjectError,
    balancer_of,
    generated_resources,
    references,
)
from clusterd.config.schema_load_balancers import SECTION as LOAD_BALANCERS

SECTIONS = ("resources", "groups", "clones", "bundles")
"""The sections that define resources."""

_REFERENCE_KEYS = frozenset(
    {"resource", "with", "apart-from", "first", "then", "check"}
)
"""Keys of constraints, clones and bundles whose value is a resource name."""

_OPAQUE_KEYS = frozenset(
    {"resources", "params", "meta", "rules", "container", LOAD_BALANCERS}
)
"""Keys whose contents are not searched for resource names."""


class UnknownObjectError(Exception):
    """No object has this name; `known` lists the existing names."""

    def __init__(self, noun: str, name: str, known: tuple[str, ...]) -> None:
        super().__init__(f'no {noun} "{name}"')
        self.noun, self.name, self.known = noun, name, known


class ObjectExistsError(Exception):
    """An object with this name already exists and has different settings."""

    def __init__(self, noun: str, name: str) -> None:
        super().__init__(f"{noun} {name} already exists with different settings")
        self.noun, self.name = noun, name


def names_in(text: str, section: str) -> tuple[str, ...]:
    """Return the names that a section lists."""
    node = YamlDocument.of(text).find((section,))
    return tuple(each.key for each in node.entries) if node is not None else ()


def path_of(text: str, name: str, *sections: str) -> Path:
    """Return an object's path in one of `sections`.

    Raises UnknownObjectError or GeneratedObjectError.
    """
    asked = sections or SECTIONS
    found = {each: names_in(text, each) for each in asked}
    for section, names in found.items():
        if name in names:
            return section, name
    if asked[0] in SECTIONS and (balancer := balancer_of(text, name)):
        raise GeneratedObjectError("resource", name, balancer)
    known = tuple(name for names in found.values() for name in names)
    known += () if sections else names_in(text, LOAD_BALANCERS)
    noun = asked[0].removesuffix("s") if len(asked) == 1 else "resource"
    noun = noun.replace("-", " ")
    raise UnknownObjectError(noun, name, known)


def meta_path_of(text: str, name: str) -> Path:
    """Return the path of the meta attributes of a resource or load balancer."""
    if name in names_in(text, LOAD_BALANCERS):
        return LOAD_BALANCERS, name, "meta"
    return (*path_of(text, name), "meta")


def require_resource(text: str, name: str) -> None:
    """Raise UnknownObjectError unless the resource is written or generated."""
    if balancer_of(text, name) is None:
        path_of(text, name)


def match_resources(text: str, pattern: str) -> tuple[str, ...]:
    """Return the outermost resources that match a glob such as `api-*`.

    A name without wildcards is returned unchanged.
    """
    if not any(sign in pattern for sign in "*?["):
        return (pattern,)
    sections = (*SECTIONS, LOAD_BALANCERS)
    names = [each for section in sections for each in names_in(text, section)]
    found = fnmatch.filter(names, pattern)
    if not found:
        raise UnknownObjectError("resource", pattern, tuple(names))
    inner = {within for each in found for within in inner_names(text, each)}
    return tuple(each for each in found if each not in inner)


def exists_unchanged(text: str, path: Path, expected: Plain) -> bool:
    """Return whether the object exists. Raises ObjectExistsError if it differs."""
    node = YamlDocument.of(text).find(path)
    if node is None:
        return False
    if node.plain() != expected:
        raise ObjectExistsError(str(path[0]).removesuffix("s"), str(path[-1]))
    return True


def remove_object(text: str, name: str, *sections: str) -> str:
    """Remove an object and everything that refers to it.

    That includes its constraints, its clones, and its membership in groups and tags.
    A resource that a load balancer uses is not removed. Raises UnknownObjectError or
    EditError.
    """
    path = path_of(text, name, *sections)
    names = generated_resources(text)[name] if path[0] == LOAD_BALANCERS else (name,)
    text = drop(text, path)
    for each in names:
        for balancer, _ in references(YamlDocument.of(text), each):
            raise EditError(
                f"load balancer {balancer} uses {each}; remove it from"
                f" `{LOAD_BALANCERS}.{balancer}` first"
            )
        text = _remove_mentions(text, each)
    return text


def _remove_mentions(text: str, name: str) -> str:
    while (
        path := next(_mentions(YamlDocument.of(text).plain(), (), name), None)
    ) is not None:
        if len(path) == 2 and path[0] in SECTIONS:
            text = remove_object(text, str(path[1]))
        else:
            text = drop(text, path)
    return text


def rename_object(text: str, name: str, new: str) -> str:
    """Rename an object and update all references to it.

    Raises UnknownObjectError, GeneratedObjectError or ObjectExistsError.
    """
    section, _ = path_of(text, name)
    if any(new in names_in(text, each) for each in SECTIONS):
        raise ObjectExistsError(str(section).removesuffix("s"), new)
    document = YamlDocument.of(text)
    assert document.root is not None, "path_of found the object"
    places = [
        each.begin
        for entry in document.root.entries
        if entry.key == section
        for each in entry.value.entries
        if each.key == name
    ]
    places += _reference_offsets(document.root, name)
    places += [node.begin for _, node in references(document, name)]
    text = document.text  # The offsets do not count a byte order mark.
    for begin in sorted(places, reverse=True):
        at = text.index(name, begin)  # Skip an opening quote or an anchor.
        text = text[:at] + new + text[at + len(name) :]
    return text


def _reference_offsets(node: Node, name: str) -> Iterator[int]:
    """Yield the text offsets of the values that refer to `name`."""
    is_list = node.form is Form.SEQUENCE
    for each in node.entries:
        if each.key in _OPAQUE_KEYS:
            continue
        is_scalar = each.value.form is Form.SCALAR
        if (
            is_scalar
            and each.value.text == name
            and (is_list or each.key in _REFERENCE_KEYS)
        ):
            yield each.value.begin
        else:
            yield from _reference_offsets(each.value, name)


def inner_names(text: str, name: str) -> tuple[str, ...]:
    """Return the names of the resources that a group, clone or bundle consists of."""
    for generated in generated_resources(text).values():
        if name in generated:
            return generated[name]
    node = YamlDocument.of(text).find(path_of(text, name))
    entry = _table(node.plain() if node is not None else None)
    members, child = entry.get("members"), entry.get("resource")
    names = [each for each in members if isinstance(each, str)] if members else []
    return tuple([*names, child] if isinstance(child, str) else names)


def related_resources(text: str, name: str) -> frozenset[str]:
    """Return a resource, its descendants, and the clones that contain them.

    The descendants of a load balancer include its proxies.
    """
    found = {name, *generated_resources(text).get(name, ())}
    for each in inner_names(text, name):
        found |= related_resources(text, each)
    clones = (each for each in names_in(text, "clones") if each != name)
    return frozenset(found | {e for e in clones if name in inner_names(text, e)})


def _mentions(value: Plain, path: Path, name: str) -> Iterator[Path]:
    """Yield the paths to remove with `name`: list items, or entries that need it."""
    pairs = value.items() if isinstance(value, dict) else ()
    for key, inner in pairs:
        if key in _OPAQUE_KEYS:
            continue
        if (inner == name and key in _REFERENCE_KEYS) or inner == [name]:
            yield (*path, key) if path == ("tags",) else path
        else:
            yield from _mentions(inner, (*path, key), name)
    for place, item in enumerate(value if isinstance(value, list) else ()):
        if item == name:
            yield (*path, place)
        else:
            yield from _mentions(item, (*path, place), name)


def _table(value: Plain) -> dict[str, Plain]:
    return value if isinstance(value, dict) else {}
