"""`clusterctl bundle`: manage replicas of a container image."""

from collections.abc import Iterator
from typing import Unpack

import click

from clusterd.cli.assignments import parse_assignments
from clusterd.cli.click_types import Group
from clusterd.cli.commands.resource import show
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import UpdateOptions, edit_config, update_object
from clusterd.cli.config_listing import list_command
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import complete_resources
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Edit, Put, table
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.objects import exists_unchanged, remove_object
from clusterd.config.emitter import Block, Flow, Items, Tree, quoted
from clusterd.config.schema import SHAPES

_FIELDS = click.argument("fields", nargs=-1, metavar="[FIELD=VALUE]...")


class CreateOptions(ConfigEditOptions):
    """The options of `create`."""

    port: tuple[str, ...]
    storage: tuple[str, ...]
    run: str
    engine_options: str


@click.group(cls=Group)
def bundle() -> None:
    """Manage bundles, which run replicas of a container image.

    Examples:
      clusterctl bundle create web localhost/httpd replicas=2 --port 8080:80
      clusterctl bundle update web image=localhost/httpd:2
    """


bundle.add_command(show)
bundle.add_command(list_command("bundle"))


@bundle.command()
@click.argument("name")
@click.argument("image")
@_FIELDS
@click.option(
    "--port", metavar="OUTSIDE[:INSIDE]", multiple=True, help="Publish a host port."
)
@click.option(
    "--storage", metavar="HOST:INSIDE[:OPTIONS]", multiple=True,
    help="Mount a host directory.",
)  # fmt: skip
@click.option(
    "--run", metavar="COMMAND", default="", help="Command to run in the container."
)
@click.option(
    "--options", "engine_options", metavar="TEXT", default="",
    help="Extra options for the container engine's `run` command.",
)  # fmt: skip
@config_command
def create(
    session: Session,
    name: str,
    image: str,
    fields: tuple[str, ...],
    **options: Unpack[CreateOptions],
) -> int:
    """Create bundle NAME from IMAGE; `replicas` defaults to 1.

    Examples:
      clusterctl bundle create web localhost/httpd replicas=2 --port 8080:80
      clusterctl bundle create lb haproxy:3.0 --storage /etc/haproxy:/etc/haproxy:ro
      clusterctl bundle create lb haproxy:3.0 --options --network=host --dry-run
    """
    definition = table(SHAPES["bundle"], {"image": image, **parse_assignments(fields)})
    assert isinstance(definition, Block), "the short form was not requested"
    definition = Block((*definition.entries, *_option_fields(options)))

    def edit(text: str) -> Iterator[Edit]:
        if not exists_unchanged(text, ("bundles", name), plain_of(definition)):
            yield Put(("bundles", name), definition)

    return edit_config(session, edit, options)


def _option_fields(options: CreateOptions) -> Iterator[tuple[str, Tree]]:
    """Yield the bundle fields that are set by dedicated options."""
    container = {"run-command": options["run"], "options": options["engine_options"]}
    fields = [(key, quoted(value)) for key, value in container.items() if value]
    if fields:
        yield "container", Block(tuple(fields))
    if options["port"]:
        yield "ports", _parse_colon_specs(options["port"], ("port", "internal-port"))
    if options["storage"]:
        names = ("source-dir", "target-dir", "options")
        yield "storage", _parse_colon_specs(options["storage"], names, required=2)


def _parse_colon_specs(
    specs: tuple[str, ...], names: tuple[str, ...], required: int = 1
) -> Items:
    items = []
    for each in specs:
        parts = each.split(":", len(names) - 1)
        if len(parts) < required or not all(parts):
            raise CommandLineError(
                f"invalid value `{each}`: expected {':'.join(names[:required])}"
            )
        items.append(
            Flow(tuple((n, quoted(p)) for n, p in zip(names, parts, strict=False)))
        )
    return Items(tuple(items))


@bundle.command()
@click.argument("name", shell_complete=complete_resources)
@_FIELDS
@click.option(
    "--meta",
    multiple=True,
    metavar="FIELD=VALUE",
    help="Meta attribute for all replicas.",
)
@config_command
def update(session: Session, name: str, **options: Unpack[UpdateOptions]) -> int:
    """Change the settings of bundle NAME; an empty value removes a setting.

    Examples:
      clusterctl bundle update web image=localhost/httpd:2 --dry-run
      clusterctl bundle update web replicas=3 --meta priority=10
    """
    return update_object(session, "bundle", name, options)


@bundle.command()
@click.argument("name", shell_complete=complete_resources)
@config_command
def delete(session: Session, name: str, **options: Unpack[ConfigEditOptions]) -> int:
    """Delete bundle NAME and the constraints that refer to it.

    Examples:
      clusterctl bundle delete web --dry-run
    """
    return edit_config(
        session, lambda text: remove_object(text, name, "bundles"), options
    )
