"""`clusterctl resource relations`: show a resource's dependencies."""

from collections.abc import Iterator
from typing import TypedDict

import click

from clusterd.cli.click_types import Command
from clusterd.cli.config_changes import translate_edit_errors
from clusterd.cli.config_listing import working_text
from clusterd.cli.options import FORMATS, complete_resources, session_options
from clusterd.cli.session import Session
from clusterd.config.editing.constraints import ConstraintEntry, list_constraints
from clusterd.config.editing.objects import (
    inner_names,
    related_resources,
    require_resource,
)

Relation = tuple[str, str, str]
"""The kind of relation, the other resource, and the constraint's name."""


class RelationDocument(TypedDict):
    """A relation to an `other` resource, and the constraint that causes it."""

    how: str
    other: str
    constraint: str


_RELATION_LABELS = (
    ("resource", "with", "runs with", "is followed by"),
    ("resource", "apart-from", "avoids", "is avoided by"),
    ("then", "first", "starts after", "starts before"),
)


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@session_options(*FORMATS)
def relations(session: Session, name: str) -> None:
    """Show what resource NAME depends on, and what depends on it.

    Examples:
      clusterctl resource relations vip
    """
    text = working_text(session)
    with translate_edit_errors():
        require_resource(text, name)
        names = related_resources(text, name)
        found = [
            each for one in list_constraints(text) for each in _relations(one, names)
        ]
        found += [("consists of", each, "") for each in inner_names(text, name)]
        found += [
            ("is part of", e, "") for e in sorted(names) if _contains(text, e, name)
        ]
    documents = [RelationDocument(how=h, other=o, constraint=c) for h, o, c in found]
    header = (name.upper(), "OTHER", "CONSTRAINT")
    empty = f"{name} has no dependencies or dependents"
    session.print_rows(RelationDocument, documents, header, found, empty)


def _contains(text: str, outer: str, name: str) -> bool:
    return outer != name and name in inner_names(text, outer)


def _relations(found: ConstraintEntry, names: frozenset[str]) -> Iterator[Relation]:
    fields = found.data if isinstance(found.data, dict) else {}
    label = found.names[0] if found.names else ""
    if "sets" in fields and any(found.is_about(each) for each in names):
        yield "is in a set constraint", found.text, label
    for one, other, forward, reverse in _RELATION_LABELS:
        left, right = fields.get(one), fields.get(other)
        if not (isinstance(left, str) and isinstance(right, str)):
            continue
        if left in names:
            yield forward, right, label
        elif right in names:
            yield reverse, left, label
