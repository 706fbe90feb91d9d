"""`clusterctl resource` commands that set `target-role` or `managed`, with a hold."""

from collections.abc import Iterator
from functools import partial
from typing import Unpack

import click

from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import HoldRequest, edit_config
from clusterd.cli.errors import CommandLineError, api_error
from clusterd.cli.options import complete_resources
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Edit
from clusterd.config.editing.document import YamlDocument
from clusterd.config.editing.meta import meta_edit
from clusterd.config.editing.objects import (
    match_resources,
    related_resources,
    require_resource,
)


def _meta_command(
    name: str,
    field: str,
    value: str | None,
    help_text: str,
    *,
    needs_promotable: bool = False,
) -> click.Command:
    """Build a command that sets a meta attribute, or removes it if `value` is None."""

    @click.command(cls=Command, name=name, help=help_text)
    @click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
    @config_command
    def command(
        session: Session, names: tuple[str, ...], **options: Unpack[ConfigEditOptions]
    ) -> int:
        def edit(text: str) -> Iterator[Edit]:
            if needs_promotable:
                _require_promotable(text, names)
            return _meta_edits(text, names, field, value)

        return edit_config(session, edit, options, hold=partial(_request, name, names))

    return command


def _require_promotable(text: str, names: tuple[str, ...]) -> None:
    """Raise CommandLineError unless all these resources are promotable."""
    document = YamlDocument.of(text)
    for name in _matches(text, names):
        require_resource(text, name)
        places = [
            *(("clones", each, "promotable") for each in related_resources(text, name)),
            ("bundles", name, "promoted-max"),
        ]
        if not any(document.find(each) for each in places):
            raise CommandLineError(f"{name} is not a promotable clone")


def _meta_edits(
    text: str, names: tuple[str, ...], field: str, value: str | None
) -> Iterator[Edit]:
    for name in _matches(text, names):
        yield meta_edit(text, name, field, value)


def _request(verb: str, names: tuple[str, ...], text: str) -> HoldRequest:
    return HoldRequest(verb, _matches(text, names))


def _matches(text: str, names: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(found for each in names for found in match_resources(text, each))


start = _meta_command(
    "start",
    "target-role",
    None,
    """Start resources that were stopped or demoted, by a command or by `target-role`.

    Examples:
      clusterctl resource start api
    """,
)


@click.command(cls=Command)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
@click.option(
    "--safe",
    is_flag=True,
    help="Refuse the stop if it would also interrupt other resources.",
)
@config_command
def stop(
    session: Session,
    names: tuple[str, ...],
    *,
    safe: bool,
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Stop resources and keep them stopped until `resource start`.

    This sets `target-role` and a hold, which `status` shows. `config apply`, a rollback
    or a restore does not end the stop.

    Examples:
      clusterctl resource stop api -m "new schema"
      clusterctl resource stop 'api-*'     quote patterns
      clusterctl resource stop db --safe   fails if others depend on it
    """
    targets: set[str] = set()

    def edit(text: str) -> Iterator[Edit]:
        if safe:
            found = _matches(text, names)
            targets.update(*(related_resources(text, each) for each in found))
        return _meta_edits(text, names, "target-role", "stopped")

    def reject_side_effects(comparison: ComparisonDocument) -> None:
        preview = comparison.get("foreseen")  # Absent if nothing changes.
        found = preview["interruptions"] if preview else []
        others = [e["resource"] for e in found if e["resource"] not in targets]
        if others:
            text = (
                "not stopped because of --safe: the stop would also interrupt"
                f" {', '.join(others)}"
            )
            hint = "to see all resulting actions, use --dry-run without --safe"
            raise api_error("E-NOT-SAFE", text, hint, Exit.NOT_SAFE)

    check = reject_side_effects if safe else None
    return edit_config(
        session, edit, options, check, hold=partial(_request, "stop", names)
    )


promote = _meta_command(
    "promote",
    "target-role",
    None,
    """Allow a promotable clone to be promoted again.

    Examples:
      clusterctl resource promote db-clone
    """,
    needs_promotable=True,
)
demote = _meta_command(
    "demote",
    "target-role",
    "unpromoted",
    """Demote all instances of a promotable clone and keep them unpromoted.

    This is a hold, which lasts until `resource promote` or `resource start`.

    Examples:
      clusterctl resource demote db-clone -m "restoring a backup"
    """,
    needs_promotable=True,
)
manage = _meta_command(
    "manage",
    "managed",
    None,
    """Let the cluster start and stop resources again after `unmanage`.

    Examples:
      clusterctl resource manage db
    """,
)
unmanage = _meta_command(
    "unmanage",
    "managed",
    "false",
    """Prevent the cluster from starting or stopping resources; monitors continue.

    This is a hold, which lasts until `resource manage`. To pause the monitors too, or
    for a limited time, use `clusterctl maintenance on --resource`.

    Examples:
      clusterctl resource unmanage db
    """,
)
