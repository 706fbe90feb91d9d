"""`clusterctl constraint`, and `resource relations`, which lists their effects."""

import json
from collections.abc import Iterator
from typing import TypedDict, Unpack, cast

import click

from clusterd.api.protocol import Json
from clusterd.cli.assignments import parse_assignments
from clusterd.cli.click_types import Command, Group
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import (
    declare_nodes,
    edit_config,
    translate_edit_errors,
)
from clusterd.cli.config_listing import working_text
from clusterd.cli.config_rebase import fetch_config, fetch_versions
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import (
    DOCUMENT_FORMATS,
    FORMATS,
    complete_nodes,
    complete_resources,
    completer,
    completion_session,
    session_options,
)
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Add, Drop, Edit, apply_edits
from clusterd.config.editing.assignments import table as table_of
from clusterd.config.editing.constraints import (
    ConstraintEntry,
    find_constraint,
)
from clusterd.config.editing.constraints import list_constraints as listed
from clusterd.config.editing.document import YamlDocument
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.objects import (
    inner_names,
    related_resources,
    require_resource,
)
from clusterd.config.emitter import Block, Items, Tree
from clusterd.config.schema import SHAPES

Relation = tuple[str, str, str]
"""The kind of relation, the other resource, and the constraint's name."""


class ConstraintDocument(TypedDict):
    """A constraint. Any of its `names` identifies it; `fields` are as in the file."""

    names: list[str]
    type: str
    fields: Json


class ConstraintReasonDocument(ConstraintDocument):
    """A constraint with its origin and effect.

    `since`: the version that added it. `without`: the actions that deleting it would
    cause, or null if unknown.
    """

    since: str
    without: list[str] | None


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


@click.group(cls=Group)
def constraint() -> None:
    """Manage location, colocation and order constraints.

    Examples:
      clusterctl constraint location vip prefers node1
      clusterctl constraint colocate vip with haproxy-clone
      clusterctl constraint order database then api
    """


@completer
def _complete(ctx: click.Context) -> list[str]:
    with translate_edit_errors():
        found = listed(fetch_config(completion_session(ctx))["text"])
    return [name for each in found for name in each.names]


_KINDS = ("order", "colocation", "location", "ticket")
_EXTRA_FIELDS = click.argument("extra", nargs=-1, metavar="[SCORE] [FIELD=VALUE]...")


def _fields(extra: tuple[str, ...], bare: str) -> dict[str, str]:
    """Parse extra fields; a word without `=` is the value of the field `bare`."""
    words = [
        each if "=" in each[1:] else f"{bare}={each.lstrip('=')}" for each in extra
    ]
    return parse_assignments(words)


def _split_other(keyword: str, words: tuple[str, ...]) -> tuple[str, tuple[str, ...]]:
    """Return the second resource and the remaining words; `keyword` is optional."""
    rest = words[1:] if words[0] == keyword else words
    if not rest:
        raise CommandLineError(f"missing resource name after `{keyword}`")
    return rest[0], rest[1:]


def _add(
    session: Session, kind: str, fields: dict[str, str], options: ConfigEditOptions
) -> int:
    definition = table_of(SHAPES[kind], fields, is_short=True)
    return _add_tree(session, kind, definition, options)


def _add_tree(
    session: Session, kind: str, definition: Tree, options: ConfigEditOptions
) -> int:
    """Add a constraint unless an identical one exists."""

    def edit(text: str) -> Iterator[Edit]:
        document = YamlDocument.of(text)
        if kind == "location":
            yield from declare_nodes(session, text)
        section = document.find(("constraints", kind))
        known = section.plain() if section is not None else []
        if not (isinstance(known, list) and plain_of(definition) in known):
            yield Add(("constraints", kind), definition)

    return edit_config(session, edit, options)


@constraint.command("list")
@click.option(
    "--for", "resource", metavar="RESOURCE", shell_complete=complete_resources,
    help="List only constraints that refer to the given resource.",
)  # fmt: skip
@session_options(*FORMATS)
def list_constraints(session: Session, resource: str | None) -> None:
    """List the constraints with their names.

    Examples:
      clusterctl constraint list
      clusterctl constraint list --for vip
    """
    found = [
        each
        for each in listed(working_text(session))
        if resource is None or each.is_about(resource)
    ]
    documents = [_document(each) for each in found]
    rows = ((each.names[0], each.kind, each.text) for each in found)
    header, empty = (
        ("CONSTRAINT", "KIND", "DESCRIPTION"),
        "no constraints are configured",
    )
    session.print_rows(ConstraintDocument, documents, header, rows, empty)


def _document(found: ConstraintEntry) -> ConstraintDocument:
    fields = cast("Json", found.data)
    return {"names": list(found.names), "type": found.kind, "fields": fields}


@constraint.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument(
    "word", type=click.Choice(["prefers", "avoids", "requires", "where", "check"])
)
@click.argument("place", metavar="NODE[=SCORE]", shell_complete=complete_nodes)
@_EXTRA_FIELDS
@config_command
def location(
    session: Session,
    resource: str,
    word: str,
    place: str,
    extra: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Add a location constraint: RESOURCE prefers, avoids or requires NODE.

    `where ATTRIBUTE=VALUE` (or `!=`) selects all nodes with that label or attribute.
    `check NAME[=SCORE]` requires a Check or Ping to pass, or weights it.

    Examples:
      clusterctl constraint location vip prefers node1
      clusterctl constraint location vip prefers node2=250
      clusterctl constraint location vip avoids node3 strongly
      clusterctl constraint location db requires node2 role=promoted
      clusterctl constraint location db where disk=fast score=500
      clusterctl constraint location db where rack!=a4 score=-inf
      clusterctl constraint location vip check proxy
      clusterctl constraint location vip check api=30
    """
    name, _, value = place.partition("=")
    if word == "where":
        named = f"location-{resource}-{name.strip('#!')}"
        fields = {"name": named, "when": _condition(name, value)}
    else:
        fields = {word: name, **({"score": value} if value else {})}
    fields = {"resource": resource, **fields, **_fields(extra, "score")}
    return _add(session, "location", fields, options)


def _condition(attribute: str, value: str) -> str:
    """Convert `disk=fast` or `rack!=a4` to an inline YAML mapping."""
    name = attribute.removesuffix("!")
    test = "" if name == attribute else "test: ne, "
    return f"{{attribute: {json.dumps(name)}, {test}value: {json.dumps(value)}}}"


@constraint.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument(
    "words", nargs=-1, required=True, shell_complete=complete_resources,
    metavar="[with] OTHER [SCORE] [FIELD=VALUE]...",
)  # fmt: skip
@config_command
def colocate(
    session: Session,
    resource: str,
    words: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Run RESOURCE only on the node where OTHER runs.

    With a finite score, this is a preference instead of a requirement.

    Examples:
      clusterctl constraint colocate vip with haproxy-clone
      clusterctl constraint colocate api with cache 50
    """
    other, extra = _split_other("with", words)
    fields = {"resource": resource, "with": other, **_fields(extra, "score")}
    return _add(session, "colocation", fields, options)


@constraint.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument("other", shell_complete=complete_resources)
@_EXTRA_FIELDS
@config_command
def separate(
    session: Session,
    resource: str,
    other: str,
    extra: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Keep RESOURCE off the node where OTHER runs.

    Examples:
      clusterctl constraint separate primary standby
      clusterctl constraint separate vip1 vip2 100   a preference only
    """
    fields = {"resource": resource, "apart-from": other, **_fields(extra, "score")}
    return _add(session, "colocation", fields, options)


@constraint.command()
@click.argument("first", shell_complete=complete_resources)
@click.argument(
    "words", nargs=-1, required=True, shell_complete=complete_resources,
    metavar="[then] THEN [KIND] [FIELD=VALUE]...",
)  # fmt: skip
@config_command
def order(
    session: Session,
    first: str,
    words: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Start FIRST before THEN, and stop them in reverse order.

    Examples:
      clusterctl constraint order database then api
      clusterctl constraint order cache then api optional
      clusterctl constraint order db-clone then api first-action=promote
    """
    then, extra = _split_other("then", words)
    fields = {"first": first, "then": then, **_fields(extra, "kind")}
    return _add(session, "order", fields, options)


@constraint.command("set")
@click.argument("kind", type=click.Choice(_KINDS))
@click.argument(
    "words", nargs=-1, required=True, shell_complete=complete_resources,
    metavar="[FIELD=VALUE]... RESOURCE... [FIELD=VALUE]... [/ RESOURCE...]...",
)  # fmt: skip
@config_command
def add_set_constraint(
    session: Session,
    kind: str,
    words: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Add a constraint on sets of resources; `/` separates the sets.

    In an order constraint, each set waits for the previous one. KEY=VALUE options
    before the first resource apply to the whole constraint; later ones apply to the
    set in which they appear.

    Examples:
      clusterctl constraint set order db cache sequential=false / api worker
      clusterctl constraint set order kind=optional vip1 vip2 / haproxy-clone
      clusterctl constraint set colocation score=500 api worker scheduler
    """
    at = next((n for n, each in enumerate(words) if "=" not in each), len(words))
    if at == len(words):
        raise CommandLineError("specify at least one resource")
    fields = table_of(SHAPES[kind], parse_assignments(words[:at]))
    assert isinstance(fields, Block), "the short form was not requested"
    sets = Items(tuple(_sets(words[at:])))
    return _add_tree(session, kind, Block((*fields.entries, ("sets", sets))), options)


def _sets(words: tuple[str, ...]) -> Iterator[Tree]:
    rest = [*words, "/"]
    while rest:
        end = rest.index("/")
        one, rest = rest[:end], rest[end + 1 :]
        members = [each for each in one if "=" not in each]
        if not members:
            raise CommandLineError(
                "each `/`-separated set needs at least one resource; example: db cache"
                " / api"
            )
        given = parse_assignments([each for each in one if "=" in each])
        yield table_of(SHAPES["set"], {"members": ",".join(members), **given})


@constraint.command()
@click.argument("name", shell_complete=_complete)
@config_command
def delete(session: Session, name: str, **options: Unpack[ConfigEditOptions]) -> int:
    """Delete constraint NAME, as named by `constraint list` and `explain`.

    Examples:
      clusterctl constraint delete location-vip-node1
    """
    return edit_config(
        session, lambda text: [Drop(find_constraint(text, name).path)], options
    )


@constraint.command()
@click.argument("name", shell_complete=_complete)
@session_options(*DOCUMENT_FORMATS)
def why(session: Session, name: str) -> None:
    """Show who added constraint NAME, when, and what effect it has.

    Examples:
      clusterctl constraint why location-vip-node1
    """
    with translate_edit_errors():
        newest = fetch_config(session)["text"]
        found = find_constraint(newest, name)
        args: dict[str, Json] = {
            "text": apply_edits(newest, [Drop(found.path)]),
            "file": "configuration",
        }
    since = _find_origin(session, found)
    response = session.change("config-diff", args)
    plan = response.get("summary") if isinstance(response, dict) else None
    without = [str(each) for each in plan] if isinstance(plan, list) else None
    if session.is_data_output:
        data = {**_document(found), "since": since, "without": without}
        session.print_document(
            ConstraintReasonDocument, cast("ConstraintReasonDocument", data)
        )
        return
    session.write(f"{found.names[0]}: {found.text}")
    session.write(f"  added in {since}")
    if without is not None:
        effect = "the cluster would" if without else "nothing would move"
        session.write("\n    ".join([f"  without it, {effect}", *without]))


def _find_origin(session: Session, target: ConstraintEntry) -> str:
    """Describe the version that added a constraint, with its author and message."""
    origin = ""
    for each in fetch_versions(session):
        text = fetch_config(session, each["version"])["text"]
        section = YamlDocument.of(text).find(target.path[:2])
        known = section.plain() if section is not None else None
        if not (isinstance(known, list) and target.data in known):
            return origin
        reason = f': "{each["message"]}"' if each["message"] else ""
        origin = f"v{each['version']} by {each['author']}{reason}"
    return f"{origin} or earlier"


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
        found = [each for one in listed(text) for each in _relations(one, names)]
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
