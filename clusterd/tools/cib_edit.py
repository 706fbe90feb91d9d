"""Apply `cibadmin` edits to an in-memory CIB; create and apply `crm_diff` patches.

An element is identified among its siblings by its tag and `id`.
"""

from clusterd.tools.exit_codes import (
    CONFIG,
    EXISTS,
    MISSING,
    UNIMPLEMENTED,
    ToolError,
)
from clusterd.tools.xml import Element
from clusterd.tools.xpath import select

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator

NOT_FOUND = "Call failed: No such device or address"
_VERSION = ("admin_epoch", "epoch", "num_updates")


def create(section: Element, new: Element) -> None:
    """Add an element to a section. Raises ToolError if its id is taken."""
    for each in new.children if new.tag == section.tag else [new]:
        if each.id and any(old.id == each.id for old in section.children):
            raise ToolError(EXISTS, f"Call failed: {each.id} already exists")
        section.add(each)


def modify(section: Element, new: Element, *, may_create: bool) -> None:
    """Merge the attributes and children of `new` into the element with its id."""
    old = _find(section, new)
    if old is not None:
        _merge(old, new)
    elif may_create:
        section.add(new)
    else:
        raise ToolError(MISSING, NOT_FOUND)


def replace(section: Element, new: Element) -> None:
    """Replace the element with the id of `new`. Raises ToolError."""
    old = _find(section, new)
    if old is None:
        raise ToolError(MISSING, NOT_FOUND)
    old.attributes, old.children = new.attributes, new.children


def delete(section: Element, pattern: Element) -> None:
    """Delete the first element with the tag and attributes of `pattern`, if any."""
    for each in section.walk():
        is_match = pattern.attributes.items() <= each.attributes.items()
        if each.tag == pattern.tag and is_match:
            remove(section, each)
            return


def remove(root: Element, element: Element) -> None:
    """Remove an element from the tree below `root`."""
    for parent in root.walk():
        parent.children = [each for each in parent.children if each is not element]


def _find(section: Element, like: Element) -> "Element | None":
    return next((each for each in section.walk() if _key(each) == _key(like)), None)


def _merge(old: Element, new: Element) -> None:
    old.attributes |= new.attributes
    known = _children(old)
    for each in new.children:
        if _key(each) in known:
            _merge(known[_key(each)], each)
        else:
            old.add(each)


def _key(element: Element) -> "tuple[str, str]":
    return element.tag, element.id


def _children(parent: Element) -> "dict[tuple[str, str], Element]":
    return {_key(each): each for each in parent.children}


def make_patch(old: Element, new: Element) -> "Element | None":
    """Return the differences in Pacemaker's patch format 2; None if there are none."""
    changes = list(_changes(old, new, f"/{old.tag}"))
    if not changes:
        return None
    patch = Element("diff", format="2")
    version = patch.add(Element("version"))
    for tag, root in (("source", old), ("target", new)):
        numbers = {name: root.attributes.get(name, "0") for name in _VERSION}
        version.add(Element(tag, **numbers))
    patch.children += changes
    return patch


def _changes(old: Element, new: Element, path: str) -> "Iterator[Element]":
    if old.attributes != new.attributes:
        change = Element("change", operation="modify", path=path)
        listed = change.add(Element("change-list"))
        for name in old.attributes | new.attributes:
            value = new.attributes.get(name)
            if value is None:
                listed.add(Element("change-attr", name=name, operation="unset"))
            elif value != old.attributes.get(name):
                listed.add(
                    Element("change-attr", name=name, operation="set", value=value)
                )
        change.add(Element("change-result")).add(Element(new.tag, **new.attributes))
        yield change
    if old.as_data()[2] == new.as_data()[2]:
        return
    before, after = _children(old), _children(new)
    is_ambiguous = len(before) + len(after) < len(old.children) + len(new.children)
    if is_ambiguous or [k for k in before if k in after] != [
        k for k in after if k in before
    ]:
        message = f"cannot compare {path}: its elements lack ids or were reordered"
        raise ToolError(UNIMPLEMENTED, message)
    for key, each in before.items():
        if key not in after:
            yield Element("change", operation="delete", path=path + _step(each))
    for position, (key, each) in enumerate(after.items()):
        if key in before:
            yield from _changes(before[key], each, path + _step(each))
        else:
            place = {"path": path, "position": str(position)}
            change = Element("change", operation="create", **place)
            change.add(each)
            yield change


def _step(element: Element) -> str:
    return f"/{element.tag}[@id='{element.id}']" if element.id else f"/{element.tag}"


def source_epoch(patch: Element) -> "int | None":
    """Return the epoch of the CIB that a patch was made from, if it names one."""
    found = select(patch, "/diff/version/source[@epoch]")
    if not found:
        return None
    epoch = found[0].attributes["epoch"]
    if not epoch.isdecimal():
        raise ToolError(CONFIG, f"invalid epoch in the patch: {epoch}")
    return int(epoch)


def apply_patch(root: Element, patch: Element) -> None:
    """Apply a patch of format 2. Raises ToolError."""
    if (patch.tag, patch.attributes.get("format")) != ("diff", "2"):
        raise ToolError(UNIMPLEMENTED, "only patches of format 2 are supported")
    for change in (each for each in patch.children if each.tag == "change"):
        operation = change.attributes.get("operation")
        found = select(root, change.attributes.get("path", ""))
        if not found:
            raise ToolError(MISSING, NOT_FOUND)
        if operation == "create":
            for each in change.children:
                create(found[0], each)
        elif operation == "delete":
            remove(root, found[0])
        elif operation == "modify" and (result := select(change, "//change-result/*")):
            found[0].attributes = result[0].attributes
        else:
            raise ToolError(UNIMPLEMENTED, f"unsupported patch operation: {operation}")
