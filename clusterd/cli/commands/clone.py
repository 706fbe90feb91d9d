"""`clusterctl clone`: run a resource or group on several nodes."""

from collections.abc import Iterator
from typing import Unpack

import click

from clusterd.cli.assignments import parse_assignments
from clusterd.cli.click_types import Group
from clusterd.cli.commands.resource import show
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import UpdateOptions, edit_config, update_object
from clusterd.cli.config_listing import list_command
from clusterd.cli.options import complete_resources
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Edit, Put, table
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.objects import exists_unchanged, path_of, remove_object
from clusterd.config.schema import SHAPES

_FIELDS = click.argument("fields", nargs=-1, metavar="[FIELD=VALUE]...")


@click.group(cls=Group)
def clone() -> None:
    """Manage clones, which run a resource or group on several nodes.

    By default a clone has one instance on every node.

    Examples:
      clusterctl clone create haproxy
      clusterctl clone create db promotable=true notify=true
    """


clone.add_command(show)
clone.add_command(list_command("clone"))


@clone.command()
@click.argument("resource", shell_complete=complete_resources)
@_FIELDS
@click.option("--name", help="Name of the clone.  [default: RESOURCE-clone]")
@config_command
def create(
    session: Session,
    resource: str,
    fields: tuple[str, ...],
    name: str | None,
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Create a clone of RESOURCE.

    Examples:
      clusterctl clone create haproxy
      clusterctl clone create api max=2 --name two-apis
    """
    definition = table(
        SHAPES["clone"], {"resource": resource, **parse_assignments(fields)}
    )
    path = ("clones", name or f"{resource}-clone")

    def edit(text: str) -> Iterator[Edit]:
        path_of(text, resource)
        if not exists_unchanged(text, path, plain_of(definition)):
            yield Put(path, definition)

    return edit_config(session, edit, options)


@clone.command()
@click.argument("name", shell_complete=complete_resources)
@_FIELDS
@click.option(
    "--meta",
    multiple=True,
    metavar="FIELD=VALUE",
    help="Meta attribute for all instances.",
)
@config_command
def update(session: Session, name: str, **options: Unpack[UpdateOptions]) -> int:
    """Change the settings of clone NAME; an empty value removes a setting.

    Examples:
      clusterctl clone update haproxy-clone max=2
      clusterctl clone update haproxy-clone --meta priority=10
      clusterctl clone update db-clone synchronous-replicas=1
    """
    return update_object(session, "clone", name, options)


@clone.command()
@click.argument("name", shell_complete=complete_resources)
@config_command
def delete(session: Session, name: str, **options: Unpack[ConfigEditOptions]) -> int:
    """Delete clone NAME; the cloned resource remains and runs on one node.

    To delete the resource as well, use `clusterctl resource delete`.

    Examples:
      clusterctl clone delete haproxy-clone --dry-run
    """
    return edit_config(
        session, lambda text: remove_object(text, name, "clones"), options
    )
