"""Derive a name for an unnamed constraint from its contents.

Unlike a counter, such a name survives unrelated edits, so `diff` shows only real
changes.
"""

import re

from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
    ResourceSet,
    RuledLocation,
    SetColocation,
    SetOrder,
    Ticket,
)
from clusterd.model.names import ConstraintName


def derived_name(constraint: Constraint) -> ConstraintName:
    """Return the default name of a constraint."""
    return ConstraintName("-".join(_parts(constraint)))


def _parts(constraint: Constraint) -> list[str]:
    match constraint:
        case Location(resource=resource, node=node):
            return ["location", resource, node]
        case Colocation(resource=resource, with_resource=other):
            return ["colocation", resource, other, *_roles(constraint)]
        case Order(first=first, then=then):
            before = _step(constraint.first_action, first)
            return ["order", *before, *_step(constraint.then_action, then)]
        case RuledLocation(resource=resource, node=node, sets=sets):
            where = [node] if node else ["rule"]
            return ["location", *_subject_names(resource, sets), *where]
        case SetColocation(sets=sets):
            return ["colocation", *_subject_names(None, sets)]
        case SetOrder(sets=sets):
            return ["order", *_subject_names(None, sets)]
        case Ticket(resource=resource, sets=sets):
            ticket = re.sub(r"[^A-Za-z0-9_.-]", "_", constraint.ticket)
            roles = [constraint.role.value] if constraint.role else []
            return ["ticket", ticket, *_subject_names(resource, sets), *roles]


def _subject_names(resource: str | None, sets: tuple[ResourceSet, ...]) -> list[str]:
    """Return the resource, or the first and last member of the sets."""
    if resource is not None:
        return [resource]
    members = [name for each in sets for name in each.members]
    return ["set", *(name for name in (*members[:1], *members[1:][-1:]))]


def _roles(colocation: Colocation) -> list[str]:
    # Distinguish "promoted a with b" from "a with promoted b".
    role, other = colocation.role, colocation.with_role
    own = [role.value] if role else []
    return [*own, *(["with", other.value] if other else [])]


def _step(action: str, resource: str) -> list[str]:
    return [resource] if action == "start" else [action, resource]
