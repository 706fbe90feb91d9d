"""`clusterctl group`: resources that run on one node and start in order."""

from collections.abc import Iterator
from typing import Unpack

import click

from clusterd.cli.click_types import Group
from clusterd.cli.commands.resource import show
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import UpdateOptions, edit_config, update_object
from clusterd.cli.config_listing import list_command, listed_names
from clusterd.cli.options import complete_resources
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Add, Drop, Edit, Put
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.objects import exists_unchanged, path_of, remove_object
from clusterd.config.emitter import Block, Items, quoted

_MEMBERS = click.argument(
    "members", nargs=-1, required=True, shell_complete=complete_resources
)


@click.group(cls=Group)
def group() -> None:
    """Manage groups: resources that run on the same node and start in order.

    Examples:
      clusterctl group create office vip scheduler
      clusterctl group add office cache
    """


group.add_command(show)
group.add_command(list_command("group"))


@group.command()
@click.argument("name")
@_MEMBERS
@config_command
def create(
    session: Session,
    name: str,
    members: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Create group NAME from the resources MEMBERS, listed in start order.

    Examples:
      clusterctl group create office vip scheduler --dry-run
    """
    definition = Block((("members", Items(tuple(quoted(each) for each in members))),))

    def edit(text: str) -> Iterator[Edit]:
        if not exists_unchanged(text, ("groups", name), plain_of(definition)):
            yield Put(("groups", name), definition)

    return edit_config(session, edit, options)


@group.command()
@click.argument("name", shell_complete=complete_resources)
@_MEMBERS
@click.option(
    "--before",
    metavar="MEMBER",
    help="Insert the new resources before this resource of the group.",
)
@config_command
def add(
    session: Session,
    name: str,
    members: tuple[str, ...],
    before: str | None,
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Add resources to group NAME, at the end unless --before is given.

    Examples:
      clusterctl group add office cache
      clusterctl group add office cache --before scheduler
    """

    def edit(text: str) -> Iterator[Edit]:
        path = (*path_of(text, name, "groups"), "members")
        known = listed_names(text, "groups", name, "members")
        fresh = [each for each in members if each not in known]
        if before is None:
            yield from (Add(path, quoted(each)) for each in fresh)
        elif fresh:
            at = known.index(before) if before in known else len(known)
            ordered = [*known[:at], *fresh, *known[at:]]
            yield Put(path, Items(tuple(quoted(each) for each in ordered)))

    return edit_config(session, edit, options)


@group.command()
@click.argument("name", shell_complete=complete_resources)
@_MEMBERS
@config_command
def remove(
    session: Session,
    name: str,
    members: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Remove MEMBERS from group NAME; they remain as separate resources.

    Examples:
      clusterctl group remove office cache
    """

    def edit(text: str) -> Iterator[Edit]:
        path = (*path_of(text, name, "groups"), "members")
        matches = [
            n
            for n, each in enumerate(listed_names(text, "groups", name, "members"))
            if each in members
        ]
        yield from (Drop((*path, index)) for index in reversed(matches))

    return edit_config(session, edit, options)


@group.command()
@click.argument("name", shell_complete=complete_resources)
@click.argument("fields", nargs=-1, metavar="[FIELD=VALUE]...")
@click.option(
    "--meta",
    multiple=True,
    metavar="FIELD=VALUE",
    help="Meta attribute for all resources of the group.",
)
@config_command
def update(session: Session, name: str, **options: Unpack[UpdateOptions]) -> int:
    """Change the settings of group NAME; an empty value removes a setting.

    Examples:
      clusterctl group update office ordered=false
      clusterctl group update office --meta priority=10
    """
    return update_object(session, "group", name, options)


@group.command()
@click.argument("name", shell_complete=complete_resources)
@config_command
def delete(session: Session, name: str, **options: Unpack[ConfigEditOptions]) -> int:
    """Delete group NAME; its members remain as separate resources.

    To delete the members as well, use `clusterctl resource delete`.

    Examples:
      clusterctl group delete office --dry-run
    """
    return edit_config(
        session, lambda text: remove_object(text, name, "groups"), options
    )
