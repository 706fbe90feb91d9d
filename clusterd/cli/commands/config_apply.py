"""`clusterctl config apply`."""

from typing import Unpack

import click

from clusterd.api.protocol import Json
from clusterd.cli.applying import apply_text
from clusterd.cli.changing import manner_of
from clusterd.cli.config_files import FileOptions, file_options, text_of_file
from clusterd.cli.options import session_options
from clusterd.cli.rewriting import WritingOptions, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb


class ApplyOptions(FileOptions, WritingOptions):
    """The options of `apply`."""


@click.command(cls=Verb)
@file_options
@writing_options
@session_options()
def apply(session: Session, **options: Unpack[ApplyOptions]) -> int:
    """Replace the configuration with FILE.

    FILE may `include` other files and define `variables`, so that one configuration can
    serve several environments.

    Examples:
      clusterctl config apply site.yaml --dry-run
      clusterctl config apply site.yaml --if-version 14 -m "CHG123"
      clusterctl config apply site.yaml --var vip=203.0.113.10
    """
    text, name = text_of_file(options)
    args: dict[str, Json] = {
        "text": text,
        "file": name,
        "if_version": options["if_version"],
        "message": options["message"],
    }
    return apply_text(session, args, manner_of(options), is_whole_file=True)
