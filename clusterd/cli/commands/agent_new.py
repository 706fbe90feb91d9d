"""`clusterctl agent new`: an agent to begin with."""

import re
from pathlib import Path

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.options import UsageFault
from clusterd.cli.session import Session
from clusterd.cli.skeletons import skeleton
from clusterd.cli.verb import Verb

_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_]*")


@click.command(cls=Verb)
@click.argument("path")
@click.option(
    "--language", type=click.Choice(("python", "shell")), default="python",
    help="python uses the `clusterd.ocf` SDK; shell is plain sh without libraries.",
)  # fmt: skip
def new(path: str, language: str) -> int:
    """Create a working agent from a template that keeps a process running.

    The last part of PATH becomes the agent's name. An existing file is never
    overwritten.

    Examples:
      clusterctl agent new ./Shop
      clusterctl agent new /usr/lib/ocf/resource.d/acme/Shop --language shell
    """
    file = Path(path)
    if not _NAME.fullmatch(file.name):
        raise UsageFault(f"invalid agent name `{file.name}`: use letters, digits and _")
    try:
        with file.open("x", encoding="utf-8") as stream:
            stream.write(skeleton(language, file.name))
        file.chmod(0o755)
    except OSError as error:
        why = f"{path}: {(error.strerror or str(error)).lower()}"
        raise ApiError(Fault(code="E-AGENT", text=why, exit=Exit.CONFLICT)) from error
    shown = path if "/" in path else f"./{path}"
    Session().say(f"next: clusterctl agent lint {shown} --lifecycle")
    return int(Exit.DONE)
