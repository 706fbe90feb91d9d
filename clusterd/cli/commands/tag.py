"""`clusterctl tag`: name sets of resources for use in constraints."""

from collections.abc import Iterator
from typing import Unpack

import click

from clusterd.cli.click_types import Group
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import edit_config
from clusterd.cli.config_listing import list_command, listed_names
from clusterd.cli.options import complete_resources
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Add, Drop, Edit
from clusterd.config.editing.objects import path_of, remove_object, require_resource
from clusterd.config.emitter import quoted

_RESOURCES = click.argument(
    "resources", nargs=-1, required=True, shell_complete=complete_resources
)


@click.group(cls=Group)
def tag() -> None:
    """Manage tags, which let a constraint refer to several resources.

    Examples:
      clusterctl tag add web haproxy api
      clusterctl constraint location web avoids node3
    """


tag.add_command(list_command("tag"))


@tag.command()
@click.argument("name")
@_RESOURCES
@config_command
def add(
    session: Session,
    name: str,
    resources: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Add RESOURCES to tag NAME, creating the tag if necessary.

    Examples:
      clusterctl tag add web haproxy api
    """

    def edit(text: str) -> Iterator[Edit]:
        known = listed_names(text, "tags", name)
        for each in resources:
            require_resource(text, each)
            if each not in known:
                yield Add(("tags", name), quoted(each))

    return edit_config(session, edit, options)


@tag.command()
@click.argument("name")
@_RESOURCES
@config_command
def remove(
    session: Session,
    name: str,
    resources: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Remove RESOURCES from tag NAME; an empty tag is deleted.

    Examples:
      clusterctl tag remove web api
    """

    def edit(text: str) -> Iterator[Edit]:
        path = path_of(text, name, "tags")
        matches = [
            n
            for n, each in enumerate(listed_names(text, "tags", name))
            if each in resources
        ]
        yield from (Drop((*path, index)) for index in reversed(matches))

    return edit_config(session, edit, options)


@tag.command()
@click.argument("name")
@config_command
def delete(session: Session, name: str, **options: Unpack[ConfigEditOptions]) -> int:
    """Delete tag NAME and the constraints that refer to it; its resources remain.

    Examples:
      clusterctl tag delete web
    """
    return edit_config(session, lambda text: remove_object(text, name, "tags"), options)
