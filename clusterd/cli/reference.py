"""Generate the Markdown reference of `clusterctl` from its commands.

`scripts/docs` writes it to docs/reference/cli.md.
"""

from collections.abc import Iterable, Iterator

import click

from clusterd.api.error_codes import ERROR_CODES
from clusterd.api.protocol import Exit
from clusterd.cli.click_types import walk_commands
from clusterd.cli.command_hints import EQUIVALENTS
from clusterd.cli.errors import EXIT_MEANINGS
from clusterd.cli.main import clusterctl

WIDTH = 88


def reference_page() -> str:
    """Return the whole page as Markdown."""
    equivalents = [(f"`{k}`", f"`clusterctl {v}`") for k, v in EQUIVALENTS.items()]
    parts = [
        "# clusterctl",
        "Generated from the commands by `scripts/docs`.",
        _block(_help(["clusterctl"], clusterctl)),
        *_commands(),
        "## Equivalents of other tools' commands",
        "If you type one of these commands from another tool, `clusterctl` suggests"
        " its equivalent. It also finds a command that is in another group, and accepts"
        " `delete` for `remove` and the reverse, except in `group` and `tag`, which"
        " have both. Deliberate differences are listed under"
        " [capabilities](capabilities.md).",
        _table(("command", "equivalent"), equivalents),
        "## JSON and YAML output",
        "All `-o json` and `-o yaml` output has `apiVersion` and `kind`, including"
        " errors (`kind: Error`); lists have `items`. The"
        " [schema](documents.schema.json) defines the other keys of each kind. Keys"
        " may be added but are not removed. The exception is the configuration"
        " itself (`config export`, `config show -o yaml`), which is printed in the"
        " form that `config apply` accepts.",
        "## Exit codes",
        _table(("code", "meaning"), [(int(e), EXIT_MEANINGS[e]) for e in Exit]),
        "`status --check` uses the Nagios codes instead: 0 OK, 1 WARNING, 2 CRITICAL,"
        " 3 UNKNOWN.",
        "## Error codes",
        _table(("code", "meaning"), sorted(ERROR_CODES.items())),
    ]
    return "\n\n".join(parts) + "\n"


def _commands() -> Iterator[str]:
    for path, command in walk_commands(clusterctl, "clusterctl"):
        yield f"{'#' * len(path)} {' '.join(path)}"
        yield _block(_help(path, command))


def _help(path: Iterable[str], command: click.Command) -> str:
    context = click.Context(
        command,
        info_name=" ".join(path),
        terminal_width=WIDTH,
        help_option_names=["-h", "--help"],
    )
    return command.get_help(context)


def _block(text: str) -> str:
    return f"```\n{text}\n```"


def _table(header: tuple[str, str], rows: Iterable[tuple[object, str]]) -> str:
    lines = [f"| {header[0]} | {header[1]} |", "| --- | --- |"]
    lines += [f"| {left} | {right} |" for left, right in rows]
    return "\n".join(lines)


if __name__ == "__main__":
    click.echo(reference_page(), nl=False)
