"""`clusterctl resource relations`."""

from collections.abc import Iterator
from typing import TypedDict

import click

from clusterd.api.protocol import Exit
from clusterd.cli.listing import text_in_use
from clusterd.cli.options import FORMATS, complete_resources, session_options
from clusterd.cli.rewriting import in_words
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.constraints import ConstraintEntry, list_constraints
from clusterd.config.editing.objects import inner_names, path_of, related_resources

Relation = tuple[str, str, str]
"""How two resources are related, the other one, and the constraint."""


class RelationDocument(TypedDict):
    """How a resource is related to another one, and by which constraint."""

    how: str
    other: str
    constraint: str


_WORDS = (
    ("resource", "with", "runs only where", "draws along"),
    ("resource", "apart-from", "keeps away from", "is shunned by"),
    ("then", "first", "starts after", "starts before"),
)


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@session_options(*FORMATS)
def relations(session: Session, name: str) -> int:
    """Show what the resource NAME depends on, and what depends on it.

    Examples:
      clusterctl resource relations vip
    """
    text = text_in_use(session)
    with in_words():
        path_of(text, name)
        names = related_resources(text, name)
        found = [
            each for one in list_constraints(text) for each in _relations(one, names)
        ]
        found += [("consists of", each, "") for each in inner_names(text, name)]
        found += [("is part of", e, "") for e in sorted(names) if _has(text, e, name)]
    if session.is_data:
        told = [RelationDocument(how=h, other=o, constraint=c) for h, o, c in found]
        session.items(RelationDocument, told)
    elif found:
        session.tabulate((name.upper(), "OTHER", "CONSTRAINT"), found)
    else:
        session.say(f"{name} depends on nothing, and nothing on it")
    return int(Exit.DONE)


def _has(text: str, outer: str, name: str) -> bool:
    return outer != name and name in inner_names(text, outer)


def _relations(found: ConstraintEntry, names: frozenset[str]) -> Iterator[Relation]:
    fields = found.data if isinstance(found.data, dict) else {}
    label = found.names[0] if found.names else ""
    if "sets" in fields and any(found.is_about(each) for each in names):
        yield "is in a set of", found.text, label
    for one, other, forth, back in _WORDS:
        left, right = fields.get(one), fields.get(other)
        if not (isinstance(left, str) and isinstance(right, str)):
            continue
        if left in names:
            yield forth, right, label
        elif right in names:
            yield back, left, label
