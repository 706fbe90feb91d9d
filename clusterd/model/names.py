"""Distinct string types for node, resource, instance and constraint names."""

import re
from typing import NewType

NodeName = NewType("NodeName", str)
"""A node name, as from `uname -n`: letters, digits, `-`, `_` and `.`."""

ResourceName = NewType("ResourceName", str)
"""The configured name of a primitive, group or clone."""

InstanceName = NewType("InstanceName", str)
"""A primitive's name, followed by `:N` for a clone instance (`haproxy:1`)."""

ConstraintName = NewType("ConstraintName", str)
"""The id of a constraint; derived from its parts where the user gave none."""

NAME_MAX = 64
NAME_RULE = f"use letters, digits, `-`, `_` and `.`; at most {NAME_MAX} characters"
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")


def is_valid_name(name: str) -> bool:
    """Tell whether a node, cluster or user may have this name."""
    return len(name) <= NAME_MAX and _NAME.fullmatch(name) is not None


def instance_name(primitive: ResourceName, number: int | None) -> InstanceName:
    """Return the name of clone instance `number` (from 0); None: not cloned."""
    return InstanceName(primitive if number is None else f"{primitive}:{number}")


def history_name(instance: InstanceName) -> ResourceName:
    """Return the primitive's name for an instance: `haproxy` for `haproxy:1`.

    Instances of an anonymous clone are interchangeable, so a node's operation history
    is stored under the primitive's name, as in Pacemaker.
    """
    return ResourceName(instance.partition(":")[0])


def short_name(node: str) -> str:
    """Return the host name without its domain, in lower case."""
    return node.partition(".")[0].lower()


def is_same_host(one: str, other: str) -> bool:
    """Tell whether two names are equal apart from case and a domain that one lacks."""
    one, other = one.lower(), other.lower()
    return one in (other, short_name(other)) or other == short_name(one)
