"""`clusterctl config apply`, which loads neither the schema nor the editor."""

from typing import Unpack

import click

from clusterd.api.protocol import Json
from clusterd.cli.click_types import Command
from clusterd.cli.config_apply import ConfigEditOptions, apply_text, config_command
from clusterd.cli.config_files import FileOptions, file_options, read_config_file
from clusterd.cli.session import Session


class ApplyOptions(FileOptions, ConfigEditOptions):
    """The options of `apply`."""

    adopt: tuple[str, ...]


@click.command(cls=Command)
@file_options
@click.option(
    "--adopt", metavar="NAME", multiple=True,
    help="Take over this load balancer from the Octavia API; FILE must declare it. See"
    " `lb export`. Repeatable.",
)  # fmt: skip
@config_command
def apply(session: Session, **options: Unpack[ApplyOptions]) -> int:
    """Replace the configuration with FILE.

    FILE may `include` other files and define `variables`, so that one configuration can
    serve several environments.

    Holds stay in force, such as those of `cluster stop` and `resource stop`.

    Warnings are shown when they are new, and the protection of a resource when it
    changes or needs a decision. `config validate` and `status -o wide` show all.

    Examples:
      clusterctl config apply site.yaml --dry-run
      clusterctl config apply site.yaml --if-version 14 -m "CHG123"
      clusterctl config apply site.yaml --var vip=203.0.113.10
    """
    file = read_config_file(options)
    args: dict[str, Json] = {
        **file.request,
        "if_version": options["if_version"],
        "message": options["message"],
    }
    if options["adopt"]:
        args["adopt"] = [*options["adopt"]]
    return apply_text(session, args, options, file=file)
