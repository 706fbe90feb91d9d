"""click command and group classes with examples in help and lazy subcommands."""

import importlib
from collections.abc import Iterator
from inspect import cleandoc
from textwrap import dedent
from typing import Any

import click

EXAMPLES = "Examples:\n"
SUMMARY_LIMIT = 200
"""A length that no summary reaches, so that click never truncates one."""
_SYNONYMS = {"delete": "remove", "remove": "delete"}
"""A group that has only one of these commands accepts the other name too."""


class OptionalValueOption(click.Option):
    """An option with an optional value: `--wait`, `--wait=30s`, `-w5`.

    The value must be attached, so that `node1` in `standby --wait node1` is an
    argument. `bare` is the value used when none is given.
    """

    def __init__(self, *args: Any, bare: str, **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self.bare = bare

    def attach_default(self, arg: str) -> str:
        """Append the default value if `arg` is this option without a value."""
        if arg not in self.opts:
            return arg
        return f"{arg}={self.bare}" if arg.startswith("--") else f"{arg}{self.bare}"

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        """Show the value as optional."""
        record = super().get_help_record(ctx)
        if record is None:
            return None
        names, _, value = record[0].rpartition(" ")
        return f"{names}[={value}]", record[1]


class _ExamplesHelp(click.Command):
    """Prints the `Examples:` section of the docstring verbatim in the help."""

    def format_help_text(
        self, ctx: click.Context, formatter: click.HelpFormatter
    ) -> None:
        # Python before 3.13 does not dedent docstrings.
        description, _, examples = cleandoc(self.help or "").partition(EXAMPLES)
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(description.strip())
        if examples:
            with formatter.section("Examples"):
                for each in dedent(examples).rstrip().splitlines():
                    formatter.write(f"  {each}".rstrip() + "\n")


class Command(_ExamplesHelp):
    """A command with examples in its help and options with optional values."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Fill in omitted optional values, then parse as usual."""
        optional = [
            each for each in self.params if isinstance(each, OptionalValueOption)
        ]
        end = args.index("--") if "--" in args else len(args)
        for each in optional:
            args[:end] = [each.attach_default(arg) for arg in args[:end]]
        return super().parse_args(ctx, args)


def load_command(location: str) -> click.Command:
    """Import and return the command at `MODULE:NAME` in the `commands` package."""
    module, _, name = location.partition(":")
    command = getattr(importlib.import_module(f"clusterd.cli.commands.{module}"), name)
    assert isinstance(command, click.Command), location
    return command


def subcommands(group: click.Group) -> Iterator[tuple[str, click.Command]]:
    """Yield the name and command of each subcommand of a group."""
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command is not None, name
        yield name, command


def walk_commands(
    group: click.Group, *path: str
) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    """Yield every command below a group, with the words that follow `path`."""
    for name, command in subcommands(group):
        yield (*path, name), command
        if isinstance(command, click.Group):
            yield from walk_commands(command, *path, name)


def command_hint(ctx: click.Context, word: str) -> str:
    """Return what to type instead of `word`, an unknown subcommand of `ctx`.

    That is the equivalent of another tool's command, or else the commands of that name
    in the nearest group that has any, or else the help.
    """
    typed = ctx.command_path.split()[1:]
    if equivalent := _equivalent_command(" ".join([*typed, word])):
        return f"clusterctl {equivalent}"
    scope: click.Context | None = ctx
    while scope is not None:
        if isinstance(scope.command, click.Group):
            paths = walk_commands(scope.command, scope.command_path)
            if found := [" ".join(path) for path, _ in paths if path[-1] == word]:
                return ", or ".join(found)
        scope = scope.parent
    return f"{ctx.command_path} --help"


def _equivalent_command(typed: str) -> str:
    """Return the equivalent of another tool's command, or "" if none is known."""
    from clusterd.cli.command_hints import EQUIVALENTS  # noqa: PLC0415  # Only on errors.

    return EQUIVALENTS.get(typed, "")


class UnknownCommandError(click.UsageError):
    """An unknown subcommand; `hint` is the command to type instead."""

    def __init__(self, text: str, ctx: click.Context, hint: str) -> None:
        super().__init__(text, ctx)
        self.hint = hint


class Group(_ExamplesHelp, click.Group):
    """A command group with lazily imported subcommands and typo suggestions."""

    command_class: type[click.Command] | None = Command

    def __init__(self, *args: Any, **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self._lazy_commands: dict[str, str] = {}

    def add_lazy_commands(self, module: str, *names: str, **functions: str) -> None:
        """Register subcommands from a module in `commands`, imported on first use.

        `functions` maps a command name to its function where the two differ.
        """
        functions |= {each: each.replace("-", "_") for each in names}
        self._lazy_commands |= {k: f"{module}:{f}" for k, f in functions.items()}

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all subcommands."""
        return sorted({*super().list_commands(ctx), *self._lazy_commands})

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return the subcommand, importing it if necessary, or None."""
        for name in (cmd_name, _SYNONYMS.get(cmd_name, cmd_name)):
            if name in self._lazy_commands:
                return load_command(self._lazy_commands[name])
            if name in self.commands:
                return self.commands[name]
        return None

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the subcommand; for an unknown one, raise an error with a suggestion."""
        if not args[0].startswith("-") and self.get_command(ctx, args[0]) is None:
            raise self.unknown_command(ctx, args[0])
        return super().resolve_command(ctx, args)

    def unknown_command(self, ctx: click.Context, word: str) -> "UnknownCommandError":
        """Return the error for an unknown subcommand."""
        from clusterd.api.close_match import closest_match  # noqa: PLC0415  # Only on errors.

        typed = f"{ctx.command_path.partition(' ')[2]} {word}".strip()
        text, hint = f'unknown command "{typed}"', command_hint(ctx, word)
        near = closest_match(word, self.list_commands(ctx))
        if near and hint.endswith("--help"):
            text += f". Did you mean {near}?"
        return UnknownCommandError(text, ctx, hint)

    def format_commands(
        self, ctx: click.Context, formatter: click.HelpFormatter
    ) -> None:
        """List the subcommands with untruncated summaries."""
        with formatter.section("Commands"):
            formatter.write_dl(
                [
                    (name, each.get_short_help_str(SUMMARY_LIMIT))
                    for name, each in subcommands(self)
                ]
            )


class DefaultGroup(Group):
    """A group whose first subcommand is the default.

    For example, `history vip` means `history list vip`.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Insert the default subcommand unless one is given."""
        default = next(iter(self.commands.values()))
        takes_names = any(isinstance(each, click.Argument) for each in default.params)
        first = args[0] if args else "-"
        if first in ctx.help_option_names or self.get_command(ctx, first):
            return super().parse_args(ctx, args)
        is_foreign = _equivalent_command(f"{self.name} {first}")
        if not first.startswith("-") and (is_foreign or not takes_names):
            raise self.unknown_command(ctx, first)
        return super().parse_args(ctx, [next(iter(self.commands)), *args])
