"""Random mutations of a CIB, for fuzzing."""

from collections.abc import Callable
from copy import deepcopy
from random import Random
from typing import TypeAlias
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element

VALUES = (
    *("", " ", "0", "1", "-1", "2", "00", "+5", "5.5", "1e9", "nan", "0x10", "\u0663"),
    *("99999999999999999999999999", "-99999999999999999999999999", "9" * 5000),
    *("2147483648", "-2147483649", "9223372036854775808", "1000000", "1000001"),
    *("INFINITY", "+INFINITY", "-INFINITY", "infinity", "red", "true", "false", "TRUE"),
    *("Started", "Stopped", "Promoted", "Unpromoted", "Master", "Slave", "nonsense"),
    *("10s", "10 s", "99999999999h", "-10s", "P1D", "P999999999Y", "PT", "P", "1ms"),
    *("2020-01-01", "9999-12-31 24:00:00", "0000-00-00", "2020-W53-7", "T", "epoch"),
    *("fence", "suicide", "freeze", "ignore", "demote", "stop", "block", "standby"),
    *("ocf", "stonith", "systemd", "remote", "member", "ping", "container", "#uname"),
    *(
        "(",
        "[a-",
        "*",
        "(a+)+$",
        "!",
        "%1",
        "%0%9",
        "a:0",
        ":0",
        "a:",
        "::",
        "-1-",
        ",",
    ),
    *("0:0;1:2:7:uuid", "0:0;1:2:7", "-1:-1;9:9:9:", ";;;:::", "1:2:7:uuid", "1:2:3"),
    *("INFINITY:INFINITY;1:2:3:4", "a" * 3000, "\u00e4\U0001f600", "<&>\"'", "\n\t"),
)
"""Replacement values for attributes."""

Mutation: TypeAlias = Callable[[Element, Random], None]


def mutated(text: bytes, random: Random) -> bytes:
    """Return `text` with one to six mutations."""
    root = ET.fromstring(text)  # noqa: S314  # Our own document.
    for _ in range(random.choice((1, 1, 2, 3, 6))):
        random.choice(_MUTATIONS)(root, random)
    made = ET.tostring(root, encoding="utf-8")
    return _corrupt_bytes(made, random) if random.random() < 0.03 else made


def _corrupt_bytes(text: bytes, random: Random) -> bytes:
    place = random.randrange(len(text))
    match random.randrange(3):
        case 0:
            return text[:place]
        case 1:
            return text[:place] + random.randbytes(3) + text[place:]
        case _:
            return text[:place] + text[place + random.randrange(1, 40) :]


def _child(root: Element, random: Random) -> tuple[Element, Element] | None:
    """Return a parent and one of its children, choosing the tag uniformly.

    Otherwise most mutations would hit the operation history, which dominates a CIB.
    """
    pairs = [(parent, child) for parent in root.iter() for child in parent]
    if not pairs:
        return None
    tag = random.choice(sorted({child.tag for _, child in pairs}))
    return random.choice([each for each in pairs if each[1].tag == tag])


def _delete(root: Element, random: Random) -> None:
    found = _child(root, random)
    if found is not None:
        parent, child = found
        parent.remove(child)


def _duplicate(root: Element, random: Random) -> None:
    found = _child(root, random)
    if found is not None:
        parent, child = found
        parent.insert(random.randrange(len(parent) + 1), deepcopy(child))


def _rename_copy(root: Element, random: Random) -> None:
    """Duplicate an element under new IDs, so that the CIB stays valid."""
    found = _child(root, random)
    if found is None:
        return
    parent, child = found
    copy = deepcopy(child)
    for each in copy.iter():
        if "id" in each.attrib:
            each.set("id", f"{each.get('id')}-{random.randrange(9)}")
    parent.append(copy)


def _move(root: Element, random: Random) -> None:
    found = _child(root, random)
    if found is None:
        return
    parent, child = found
    inside = set(child.iter())
    parents = [each for each in root.iter() if each not in inside]
    parent.remove(child)
    new_parent = random.choice(parents)
    new_parent.insert(random.randrange(len(new_parent) + 1), child)


def _shuffle(root: Element, random: Random) -> None:
    parents = [each for each in root.iter() if len(each) > 1]
    if parents:
        parent = random.choice(parents)
        children = list(parent)
        random.shuffle(children)
        parent[:] = children


def _retag(root: Element, random: Random) -> None:
    elements = list(root.iter())
    random.choice(elements).tag = random.choice(elements).tag


def _wrap(root: Element, random: Random) -> None:
    """Put an element into an empty copy of another one: wrong nesting."""
    found, model = _child(root, random), _child(root, random)
    if found is None or model is None:
        return
    parent, child = found
    other = model[1]
    place = list(parent).index(child)
    shell = Element(other.tag, dict(other.attrib))
    shell.append(child)
    parent[place] = shell


def _pick(root: Element, random: Random) -> tuple[Element, str] | None:
    """Return an element and the name of one of its attributes."""
    found = _child(root, random)
    if found is None or not found[1].attrib:
        return None
    return found[1], random.choice(sorted(found[1].attrib))


def _drop_attribute(root: Element, random: Random) -> None:
    picked = _pick(root, random)
    if picked is not None:
        element, name = picked
        del element.attrib[name]


def _set_odd_value(root: Element, random: Random) -> None:
    picked = _pick(root, random)
    if picked is not None:
        element, name = picked
        element.set(name, random.choice(VALUES))


def _swap_values(root: Element, random: Random) -> None:
    first, second = _pick(root, random), _pick(root, random)
    if first is not None and second is not None:
        one, other = first[0].get(first[1], ""), second[0].get(second[1], "")
        first[0].set(first[1], other)
        second[0].set(second[1], one)


def _same_name_value(root: Element, random: Random) -> None:
    """Copy the attribute's value from another element; usually valid but odd."""
    picked = _pick(root, random)
    if picked is None:
        return
    element, name = picked
    others = [each.attrib[name] for each in root.iter() if name in each.attrib]
    element.set(name, random.choice(others))


def _refer(root: Element, random: Random) -> None:
    """Make an element an `id-ref` to another one, or to itself."""
    named = [each for each in root.iter() if "id" in each.attrib]
    if named:
        element, target = random.choice(named), random.choice(named)
        element.set("id-ref", target.get("id", ""))
        if random.random() < 0.5:
            del element.attrib["id"]


def _new_value(root: Element, random: Random) -> None:
    """Change an nvpair's value: an option, meta-attribute or parameter."""
    pairs = list(root.iter("nvpair"))
    if pairs:
        random.choice(pairs).set("value", random.choice(VALUES))


_MUTATIONS: tuple[Mutation, ...] = (
    *(_delete, _duplicate, _rename_copy, _move, _shuffle, _retag, _wrap),
    *(
        _drop_attribute,
        _set_odd_value,
        _set_odd_value,
        _set_odd_value,
        _swap_values,
        _new_value,
    ),
    *(_same_name_value, _same_name_value, _same_name_value, _refer),
)
