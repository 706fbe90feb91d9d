"""Commands whose help ends with examples, printed as they stand."""

import importlib
from collections.abc import Iterator
from inspect import cleandoc
from textwrap import dedent
from typing import Any

import click

EXAMPLES = "Examples:\n"
FIRST_SENTENCE = 200
"""Characters that no first sentence of a help reaches, so that none is cut."""


class Optional(click.Option):
    """An option whose value may be left out: `--wait`, `--wait=30s`, `-w5`.

    Its value must be attached, so that `standby --wait node1` means what it says.
    """

    def __init__(self, *args: Any, bare: str, **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self.bare = bare

    def attached(self, arg: str) -> str:
        """Return the argument with its value, if it is this option without one."""
        if arg not in self.opts:
            return arg
        return f"{arg}={self.bare}" if arg.startswith("--") else f"{arg}{self.bare}"

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        """Show that the value may be left out."""
        record = super().get_help_record(ctx)
        if record is None:
            return None
        names, _, value = record[0].rpartition(" ")
        return f"{names}[={value}]", record[1]


class Verb(click.Command):
    """A command; the `Examples:` of its docstring keep their line breaks."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Give bare optional options their value, then parse as usual."""
        optional = [each for each in self.params if isinstance(each, Optional)]
        end = args.index("--") if "--" in args else len(args)
        for each in optional:
            args[:end] = [each.attached(arg) for arg in args[:end]]
        return super().parse_args(ctx, args)

    def format_help_text(
        self, ctx: click.Context, formatter: click.HelpFormatter
    ) -> None:
        """Write the text, then the examples untouched."""
        write_help(self.help or "", formatter)


def imported(place: str) -> click.Command:
    """Return the command at `MODULE:NAME`."""
    module, _, name = place.partition(":")
    command = getattr(importlib.import_module(module), name)
    assert isinstance(command, click.Command), place
    return command


def verbs_of(noun: click.Group) -> Iterator[tuple[str, click.Command]]:
    """Yield the verbs of a noun by name."""
    context = click.Context(noun)
    for name in noun.list_commands(context):
        command = noun.get_command(context, name)
        assert command is not None, name
        yield name, command


def meant_by(typed: str) -> str:
    """Return what another tool's words are here; empty: nobody knows."""
    from clusterd.cli.tongues import WORDS  # noqa: PLC0415  # Only on mistakes.

    return WORDS.get(typed, "")


class NoSuchVerb(click.UsageError):
    """A word that no noun knows; `hint` is what to type instead."""

    def __init__(self, text: str, ctx: click.Context, hint: str) -> None:
        super().__init__(text, ctx)
        self.hint = hint


class Noun(click.Group):
    """A group of verbs about one noun."""

    command_class: type[click.Command] | None = Verb

    def __init__(self, *args: Any, **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self._borrowed: dict[str, str] = {}

    def borrow(self, module: str, *names: str, **functions: str) -> None:
        """Take verbs from a module that is imported only when one is called.

        `functions`: verbs whose function is called otherwise.
        """
        functions |= {each: each.replace("-", "_") for each in names}
        self._borrowed |= {k: f"{module}:{name}" for k, name in functions.items()}

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all verbs."""
        return sorted({*super().list_commands(ctx), *self._borrowed})

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return the verb, or None."""
        place = self._borrowed.get(cmd_name)
        return imported(place) if place else super().get_command(ctx, cmd_name)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the verb; for an unknown one say which is meant, or near."""
        if args[0] not in self.list_commands(ctx) and not args[0].startswith("-"):
            raise self.unknown(ctx, args[0])
        return super().resolve_command(ctx, args)

    def unknown(self, ctx: click.Context, word: str) -> "NoSuchVerb":
        """Return the fault of a word that is no verb of this noun."""
        from clusterd.api.close_match import (  # noqa: PLC0415  # Only on mistakes.
            closest_match,
        )

        typed = f"{ctx.command_path.partition(' ')[2]} {word}".strip()
        text = f'no command "{typed}"'
        meant = meant_by(typed)
        if meant:
            return NoSuchVerb(f"{text} here", ctx, f"clusterctl {meant}")
        near = closest_match(word, self.list_commands(ctx))
        tail = f". Did you mean {near}?" if near else ""
        return NoSuchVerb(f"{text}{tail}", ctx, f"{ctx.command_path} --help")

    def format_help_text(
        self, ctx: click.Context, formatter: click.HelpFormatter
    ) -> None:
        """Write the text, then the examples untouched."""
        write_help(self.help or "", formatter)

    def format_commands(
        self, ctx: click.Context, formatter: click.HelpFormatter
    ) -> None:
        """List the verbs, each with its whole first sentence."""
        with formatter.section("Commands"):
            formatter.write_dl(
                [
                    (name, each.get_short_help_str(FIRST_SENTENCE))
                    for name, each in verbs_of(self)
                ]
            )


class DefaultNoun(Noun):
    """A noun that may stand alone: what is no verb of it goes to its first one.

    So `history vip` is `history list vip`.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Put the first verb in front, unless there is one."""
        usual = next(iter(self.commands.values()))
        takes_names = any(isinstance(each, click.Argument) for each in usual.params)
        is_word = bool(args) and args[0] not in self.commands and args[0][:1] != "-"
        if is_word and (not takes_names or meant_by(f"{self.name} {args[0]}")):
            raise self.unknown(ctx, args[0])
        if not args or args[0] not in (*self.commands, *ctx.help_option_names):
            args = [next(iter(self.commands)), *args]
        return super().parse_args(ctx, args)


def write_help(text: str, formatter: click.HelpFormatter) -> None:
    """Write a docstring: wrapped text, then its examples line by line."""
    # Python 3.13 dedents docstrings itself; earlier ones leave that to us.
    story, _, examples = cleandoc(text).partition(EXAMPLES)
    formatter.write_paragraph()
    with formatter.indentation():
        formatter.write_text(story.strip())
    if examples:
        with formatter.section("Examples"):
            for each in dedent(examples).rstrip().splitlines():
                formatter.write(f"  {each}".rstrip() + "\n")
