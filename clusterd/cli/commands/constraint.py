"""`clusterctl constraint`: where resources run, together or apart, in which order."""

import json
from collections.abc import Iterator
from typing import TypedDict, Unpack, cast

import click
from click.shell_completion import CompletionItem

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import ConfigVersionDocument
from clusterd.cli.agent_options import pairs
from clusterd.cli.listing import text_in_use
from clusterd.cli.options import (
    FORMATS,
    WHOLE,
    UsageFault,
    complete_nodes,
    complete_resources,
    completing_session,
    session_options,
)
from clusterd.cli.rebasing import text_of
from clusterd.cli.rewriting import (
    WritingOptions,
    in_words,
    listing_nodes,
    rewrite,
    writing_options,
)
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun
from clusterd.config.editing.assignments import Add, Drop, Edit, apply_edits
from clusterd.config.editing.assignments import table as table_of
from clusterd.config.editing.constraints import ConstraintEntry
from clusterd.config.editing.constraints import find_constraint as constraint_of
from clusterd.config.editing.constraints import list_constraints as listed
from clusterd.config.editing.document import EditError, YamlDocument
from clusterd.config.editing.edits import plain_of
from clusterd.config.emitter import Block, Items, Tree
from clusterd.config.schema import SHAPES


class ConstraintDocument(TypedDict):
    """A constraint; each of its names is understood. `fields` as in the file."""

    names: list[str]
    type: str
    fields: Json


class ConstraintReasonDocument(ConstraintDocument):
    """Since when it is there; what would happen `without` it, None: unknown."""

    since: str
    without: list[str] | None


@click.group(cls=Noun)
def constraint() -> None:
    """Say where resources run, which belong together, and in which order.

    Examples:
      clusterctl constraint location vip prefers node1
      clusterctl constraint colocate vip with haproxy-clone
      clusterctl constraint order database then api
    """


def _complete(
    ctx: click.Context, _: click.Parameter, begun: str
) -> list[CompletionItem]:
    try:
        found = listed(text_of(completing_session(ctx))["text"])
    except (ApiError, EditError):
        return []
    names = [name for each in found for name in each.names]
    return [CompletionItem(name) for name in names if name.startswith(begun)]


_KINDS = ("order", "colocation", "location", "ticket")
_MORE = click.argument("more", nargs=-1, metavar="[SCORE] [FIELD=VALUE]...")


def _fields(more: tuple[str, ...], bare: str) -> dict[str, str]:
    """Read further fields; a bare word is the score, or the kind of an order."""
    words = [each if "=" in each[1:] else f"{bare}={each.lstrip('=')}" for each in more]
    return pairs(words)


def _behind(filler: str, words: tuple[str, ...]) -> tuple[str, tuple[str, ...]]:
    """Return the other resource and the rest; the word before it may be left out."""
    rest = words[1:] if words[0] == filler else words
    if not rest:
        raise UsageFault(f"{filler} which resource?")
    return rest[0], rest[1:]


def _add(
    session: Session, kind: str, fields: dict[str, str], options: WritingOptions
) -> int:
    """Add a constraint of these fields."""
    return _add_tree(
        session, kind, table_of(SHAPES[kind], fields, is_short=True), options
    )


def _add_tree(session: Session, kind: str, made: Tree, options: WritingOptions) -> int:
    """Add a constraint unless there is the same already."""

    def edit(text: str) -> Iterator[Edit]:
        sheet = YamlDocument.of(text)
        if kind == "location":
            yield from listing_nodes(session, text)
        section = sheet.find(("constraints", kind))
        known = section.plain() if section is not None else []
        if not (isinstance(known, list) and plain_of(made) in known):
            yield Add(("constraints", kind), made)

    return rewrite(session, edit, options)


@constraint.command("list")
@click.option(
    "--for", "resource", metavar="RESOURCE", shell_complete=complete_resources,
    help="Only those about this one.",
)  # fmt: skip
@session_options(*FORMATS)
def list_constraints(session: Session, resource: str | None) -> int:
    """List the constraints with their names.

    Examples:
      clusterctl constraint list
      clusterctl constraint list --for vip
    """
    found = [
        each
        for each in listed(text_in_use(session))
        if resource is None or each.is_about(resource)
    ]
    if session.is_data:
        session.items(ConstraintDocument, [_data(each) for each in found])
    elif found:
        rows = [(each.names[0], each.kind, each.text) for each in found]
        session.tabulate(("CONSTRAINT", "KIND", "WHAT"), rows)
    else:
        session.say("there is no constraint")
    return int(Exit.DONE)


def _data(found: ConstraintEntry) -> ConstraintDocument:
    fields = cast("Json", found.data)
    return {"names": list(found.names), "type": found.kind, "fields": fields}


@constraint.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument("word", type=click.Choice(["prefers", "avoids", "requires", "where"]))
@click.argument("place", metavar="NODE[=SCORE]", shell_complete=complete_nodes)
@_MORE
@writing_options
@session_options()
def location(
    session: Session,
    resource: str,
    word: str,
    place: str,
    more: tuple[str, ...],
    **options: Unpack[WritingOptions],
) -> int:
    """Say that RESOURCE prefers, avoids or requires NODE.

    `where` ATTRIBUTE=VALUE (or !=) is about all nodes with that label or attribute.

    Examples:
      clusterctl constraint location vip prefers node1
      clusterctl constraint location vip prefers node2=250
      clusterctl constraint location vip avoids node3 strongly
      clusterctl constraint location db requires node2 role=promoted
      clusterctl constraint location db where disk=fast score=500
      clusterctl constraint location db where rack!=a4 score=-inf
    """
    name, _, value = place.partition("=")
    if word == "where":
        named = f"location-{resource}-{name.strip('#!')}"
        fields = {"name": named, "when": _condition(name, value)}
    else:
        fields = {word: name, **({"score": value} if value else {})}
    fields = {"resource": resource, **fields, **_fields(more, "score")}
    return _add(session, "location", fields, options)


def _condition(attribute: str, value: str) -> str:
    """Return `disk=fast` or `rack!=a4` as a mapping on one line."""
    name = attribute.removesuffix("!")
    test = "" if name == attribute else "test: ne, "
    return f"{{attribute: {json.dumps(name)}, {test}value: {json.dumps(value)}}}"


@constraint.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument(
    "words", nargs=-1, required=True, shell_complete=complete_resources,
    metavar="[with] OTHER [SCORE] [FIELD=VALUE]...",
)  # fmt: skip
@writing_options
@session_options()
def colocate(
    session: Session,
    resource: str,
    words: tuple[str, ...],
    **options: Unpack[WritingOptions],
) -> int:
    """Let RESOURCE run only where OTHER runs, or with a score: rather there.

    Examples:
      clusterctl constraint colocate vip with haproxy-clone
      clusterctl constraint colocate api with cache 50
    """
    other, more = _behind("with", words)
    fields = {"resource": resource, "with": other, **_fields(more, "score")}
    return _add(session, "colocation", fields, options)


@constraint.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument("other", shell_complete=complete_resources)
@_MORE
@writing_options
@session_options()
def separate(
    session: Session,
    resource: str,
    other: str,
    more: tuple[str, ...],
    **options: Unpack[WritingOptions],
) -> int:
    """Keep RESOURCE away from the node where OTHER runs.

    Examples:
      clusterctl constraint separate primary standby
      clusterctl constraint separate vip1 vip2 100   rather than: always
    """
    fields = {"resource": resource, "apart-from": other, **_fields(more, "score")}
    return _add(session, "colocation", fields, options)


@constraint.command()
@click.argument("first", shell_complete=complete_resources)
@click.argument(
    "words", nargs=-1, required=True, shell_complete=complete_resources,
    metavar="[then] THEN [KIND] [FIELD=VALUE]...",
)  # fmt: skip
@writing_options
@session_options()
def order(
    session: Session,
    first: str,
    words: tuple[str, ...],
    **options: Unpack[WritingOptions],
) -> int:
    """Start FIRST before THEN; stop in reverse.

    Examples:
      clusterctl constraint order database then api
      clusterctl constraint order cache then api optional
      clusterctl constraint order db-clone then api first-action=promote
    """
    then, more = _behind("then", words)
    fields = {"first": first, "then": then, **_fields(more, "kind")}
    return _add(session, "order", fields, options)


@constraint.command("set")
@click.argument("kind", type=click.Choice(_KINDS))
@click.argument(
    "words", nargs=-1, required=True, shell_complete=complete_resources,
    metavar="[FIELD=VALUE]... RESOURCE... [FIELD=VALUE]... [/ RESOURCE...]...",
)  # fmt: skip
@writing_options
@session_options()
def set_of_many(
    session: Session,
    kind: str,
    words: tuple[str, ...],
    **options: Unpack[WritingOptions],
) -> int:
    """Put many resources into one constraint; a `/` begins the next set.

    In an order each set waits for the one before it. Fields before the first resource
    belong to the constraint, those behind resources to their set.

    Examples:
      clusterctl constraint set order db cache sequential=false / api worker
      clusterctl constraint set order kind=optional vip1 vip2 / haproxy-clone
      clusterctl constraint set colocation score=500 api worker scheduler
    """
    at = next((n for n, each in enumerate(words) if "=" not in each), len(words))
    if at == len(words):
        raise UsageFault("no resource is named")
    fields = table_of(SHAPES[kind], pairs(words[:at]))
    assert isinstance(fields, Block), "it is not to be short"
    sets = Items(tuple(_sets(words[at:])))
    return _add_tree(session, kind, Block((*fields.entries, ("sets", sets))), options)


def _sets(words: tuple[str, ...]) -> Iterator[Tree]:
    rest = [*words, "/"]
    while rest:
        end = rest.index("/")
        one, rest = rest[:end], rest[end + 1 :]
        members = [each for each in one if "=" not in each]
        if not members:
            raise UsageFault("a set without a resource; write: db cache / api")
        given = pairs([each for each in one if "=" in each])
        yield table_of(SHAPES["set"], {"members": ",".join(members), **given})


@constraint.command()
@click.argument("name", shell_complete=_complete)
@writing_options
@session_options()
def delete(session: Session, name: str, **options: Unpack[WritingOptions]) -> int:
    """Delete the constraint NAME, as `list` and `explain` call it.

    Examples:
      clusterctl constraint delete location-vip-node1
    """

    def edit(text: str) -> Iterator[Edit]:
        yield Drop(constraint_of(text, name).path)

    return rewrite(session, edit, options)


@constraint.command()
@click.argument("name", shell_complete=_complete)
@session_options(*WHOLE)
def why(session: Session, name: str) -> int:
    """Say since when the constraint NAME is there, who wanted it, and what it does.

    Examples:
      clusterctl constraint why location-vip-node1
    """
    with in_words():
        newest = text_of(session)["text"]
        found = constraint_of(newest, name)
        args: dict[str, Json] = {
            "text": apply_edits(newest, [Drop(found.path)]),
            "file": "configuration",
        }
    since = _since(session, found)
    answer = session.change("config-diff", args)
    plan = answer.get("summary") if isinstance(answer, dict) else None
    without = [str(each) for each in plan] if isinstance(plan, list) else None
    if session.is_data:
        data = {**_data(found), "since": since, "without": without}
        session.data(ConstraintReasonDocument, cast("ConstraintReasonDocument", data))
        return int(Exit.DONE)
    session.write(f"{found.names[0]}: {found.text}")
    session.write(f"  there since {since}")
    if without is not None:
        told = "without it the cluster would" if without else "without it nothing moves"
        session.write("\n    ".join([f"  {told}", *without]))
    return int(Exit.DONE)


def _since(session: Session, wanted: ConstraintEntry) -> str:
    """Return the version that brought a constraint, with its author and message."""
    answer = session.ask("config-log")
    log = answer.get("versions") if isinstance(answer, dict) else []
    told = ""
    for each in cast("list[ConfigVersionDocument]", log):
        section = YamlDocument.of(text_of(session, each["version"])["text"]).find(
            wanted.path[:2]
        )
        known = section.plain() if section is not None else None
        if not (isinstance(known, list) and wanted.data in known):
            return told
        reason = f': "{each["message"]}"' if each["message"] else ""
        told = f"v{each['version']} by {each['author']}{reason}"
    return f"{told} or earlier"
