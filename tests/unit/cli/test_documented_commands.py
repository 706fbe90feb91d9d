"""The `clusterctl` command lines in the documentation are valid."""

import re
import shlex
from pathlib import Path

import click
import pytest

from clusterd.cli.click_types import DefaultGroup
from clusterd.cli.main import clusterctl

DOCS = Path(__file__).parents[3] / "docs"
PAGES = [
    *sorted((DOCS / "howto").glob("*.md")),
    *sorted((DOCS / "tutorial").glob("*.md")),
    DOCS / "reference/capabilities.md",
]
_TYPED = re.compile(r"`(clusterctl [^`\n]+)`|^(?:\w+# | {4,})(clusterctl .+)$", re.M)


def _commands(page: Path) -> list[str]:
    found = (first or second for first, second in _TYPED.findall(page.read_text()))
    # Drop any pipe, comment or redirection after the command.
    return [re.split(r" (?:[|#&>]|&&) ?| {2,}|;", each)[0] for each in found]


def _parse(words: list[str]) -> None:
    """Raise click.UsageError for an unknown command or option."""
    command: click.Command = clusterctl
    context = click.Context(clusterctl, info_name="clusterctl")
    while words and words[0].startswith("-"):  # `--context NAME`, `-o json`.
        words = words[2:]
    while isinstance(command, click.Group) and words:
        inner = command.get_command(context, words[0])
        if inner is None and isinstance(command, DefaultGroup):
            inner, words = next(iter(command.commands.values())), ["", *words]
        if inner is None:
            raise click.UsageError(f"no command {words[0]}")
        command, words = inner, words[1:]
    options = {name for each in command.params for name in each.opts}
    for word in words:
        name = word.partition("=")[0]
        if name.startswith("--") and name not in options | {"--help"}:
            raise click.UsageError(f"{command.name} has no {name}")


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_documented_commands_and_options_exist(page: Path) -> None:
    for each in _commands(page):
        try:
            _parse(shlex.split(each)[1:])
        except (click.UsageError, ValueError) as error:
            pytest.fail(f"{page.name}: `{each}`: {error}")
