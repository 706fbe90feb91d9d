"""`clusterctl resource start`, `stop`, `promote`, `manage` ...: wishes that stay."""

from collections.abc import Callable, Iterator
from typing import Unpack

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.options import UsageFault, complete_resources, session_options
from clusterd.cli.render.config import ComparisonDocument
from clusterd.cli.rewriting import WritingOptions, rewrite, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.assignments import Drop, Edit, Put
from clusterd.config.editing.document import YamlDocument
from clusterd.config.editing.objects import match_resources, path_of, related_resources


def _verb(
    name: str, field: str, value: str | None, story: str, *, is_of_roles: bool = False
) -> click.Command:
    """Return the command that sets a meta attribute, None: back to what is usual."""

    @click.command(cls=Verb, name=name, help=story)
    @click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
    @writing_options
    @session_options()
    def command(
        session: Session, names: tuple[str, ...], **options: Unpack[WritingOptions]
    ) -> int:
        def edit(text: str) -> Iterator[Edit]:
            if is_of_roles:
                _refuse_without_roles(text, names)
            return _setting(names, field, value)(text)

        return rewrite(session, edit, options)

    return command


def _refuse_without_roles(text: str, names: tuple[str, ...]) -> None:
    """Raise UsageFault for what has no promoted copies."""
    sheet = YamlDocument.of(text)
    for name in (found for each in names for found in match_resources(text, each)):
        path_of(text, name)
        places = [
            *(("clones", each, "promotable") for each in related_resources(text, name)),
            ("bundles", name, "promoted-max"),
        ]
        if not any(sheet.find(each) for each in places):
            raise UsageFault(f"{name} has no roles: it is no promotable clone")


def _setting(
    names: tuple[str, ...], field: str, value: str | None
) -> Callable[[str], Iterator[Edit]]:
    def edit(text: str) -> Iterator[Edit]:
        for name in (found for each in names for found in match_resources(text, each)):
            path = (*path_of(text, name), "meta", field)
            yield Drop(path) if value is None else Put(path, value)

    return edit


start = _verb(
    "start",
    "target-role",
    None,
    """Let resources run again that were stopped or demoted.

    Examples:
      clusterctl resource start api
    """,
)


@click.command(cls=Verb)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
@click.option("--safe", is_flag=True, help="Only if nothing else is interrupted.")
@writing_options
@session_options()
def stop(
    session: Session,
    names: tuple[str, ...],
    *,
    safe: bool,
    **options: Unpack[WritingOptions],
) -> int:
    """Stop resources, and keep them so until they are started again.

    Examples:
      clusterctl resource stop api -m "new schema"
      clusterctl resource stop 'api-*'     patterns in quotes
      clusterctl resource stop db --safe   refused if others depend on it
    """
    if not safe:
        return rewrite(session, _setting(names, "target-role", "stopped"), options)
    meant: set[str] = set()

    def edit(text: str) -> Iterator[Edit]:
        found = [name for each in names for name in match_resources(text, each)]
        meant.update(*(related_resources(text, each) for each in found))
        return _setting(names, "target-role", "stopped")(text)

    def refuse_others(seen: ComparisonDocument) -> None:
        foreseen = seen.get("foreseen")  # Of what changes nothing there is none.
        found = foreseen["interruptions"] if foreseen else []
        others = [e["resource"] for e in found if e["resource"] not in meant]
        if others:
            text = f"this would interrupt {', '.join(others)}, too"
            hint = "--dry-run without --safe shows everything"
            fault = Fault(code="E-NOT-SAFE", text=text, hint=hint, exit=Exit.NOT_SAFE)
            raise ApiError(fault)

    return rewrite(session, edit, options, refuse_others)


promote = _verb(
    "promote",
    "target-role",
    None,
    """Let a promotable clone have promoted copies again.

    Examples:
      clusterctl resource promote db-clone
    """,
    is_of_roles=True,
)
demote = _verb(
    "demote",
    "target-role",
    "unpromoted",
    """Let all copies of a promotable clone run unpromoted.

    Examples:
      clusterctl resource demote db-clone -m "restoring a backup"
    """,
    is_of_roles=True,
)
manage = _verb(
    "manage",
    "managed",
    None,
    """Let the cluster start and stop resources again.

    Examples:
      clusterctl resource manage db
    """,
)
unmanage = _verb(
    "unmanage",
    "managed",
    "false",
    """Keep the cluster from starting and stopping resources; monitors go on.

    For a while, with a reason in `status`: clusterctl maintenance on --resource.

    Examples:
      clusterctl resource unmanage db
    """,
)
