"""`clusterctl completion`: print a shell completion script."""

import click
from click.shell_completion import get_completion_class

from clusterd.cli.click_types import Command
from clusterd.cli.session import Session

_SHELLS = ("bash", "fish", "zsh")
_BASH_PRELUDE = "COMP_WORDBREAKS=${COMP_WORDBREAKS//:}\n"
"""Stops bash from splitting names such as `clusterd:VIP` at the colon."""


@click.command(cls=Command)
@click.argument("shell", type=click.Choice(_SHELLS))
def completion(shell: str) -> None:
    """Print the completion script for bash, fish or zsh.

    Examples:
      source <(clusterctl completion bash)
      clusterctl completion fish | source
    """
    Session().write(completion_script(shell))


def completion_script(shell: str) -> str:
    """Return the completion script for one of the supported shells."""
    kind = get_completion_class(shell)
    assert kind is not None, "click supports every shell in _SHELLS"
    # The script only names the program, which it calls for the candidates.
    script = kind(click.Command("clusterctl"), {}, "clusterctl", "_CLUSTERCTL_COMPLETE")
    # script.source() would start bash just to warn about old versions.
    text = script.source_template % script.source_vars()
    if shell == "bash":
        text = _BASH_PRELUDE + text
    return text.rstrip("\n")
