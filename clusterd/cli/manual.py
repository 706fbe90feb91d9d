"""Generate the man pages of `clusterctl`, one per top-level command."""

import re
from collections.abc import Iterator
from inspect import cleandoc
from textwrap import dedent

import click

from clusterd.cli.catalog import ALL
from clusterd.cli.main import clusterctl
from clusterd.cli.reference import EXIT_MEANINGS
from clusterd.cli.verb import EXAMPLES, FIRST_SENTENCE, verbs_of

Pages = dict[str, str]
"""Page text by file name, such as `clusterctl-move.1`."""


def manual() -> Pages:
    """Return the page of `clusterctl` and those of its commands."""
    context = click.Context(clusterctl, info_name="clusterctl")
    pages = {"clusterctl.1": _page(["clusterctl"], clusterctl, _overview())}
    for name in ALL:
        command = clusterctl.get_command(context, name)
        assert command is not None, f"the catalog names {name}"
        path = ["clusterctl", name]
        pages[f"clusterctl-{name}.1"] = _page(path, command, _inner(path, command))
    return pages


def _page(path: list[str], command: click.Command, rest: Iterator[str]) -> str:
    title = "-".join(path)
    lines = [
        f'.TH "{title.upper()}" "1" "" "clusterd" "clusterd"',
        ".SH NAME",
        f"{title} \\- {_escaped(command.get_short_help_str(FIRST_SENTENCE))}",
        ".SH SYNOPSIS",
        *_synopsis(path, command),
        ".SH DESCRIPTION",
        *_story(command),
        *_options(command, ".SH OPTIONS"),
        *rest,
        ".SH SEE ALSO",
        ".BR clusterctl (1)" if len(path) > 1 else "The pages listed under COMMANDS.",
    ]
    return "\n".join(lines) + "\n"


def _overview() -> Iterator[str]:
    yield ".SH COMMANDS"
    for name, entry in ALL.items():
        yield from (".TP", f".BR clusterctl-{name} (1)", _escaped(entry.help))
    yield ".SH EXIT STATUS"
    for code, meaning in EXIT_MEANINGS.items():
        yield from (".TP", f".B {int(code)}", _escaped(meaning.replace("`", "")))


def _inner(path: list[str], command: click.Command) -> Iterator[str]:
    """Yield a section for each subcommand, recursively."""
    if not isinstance(command, click.Group):
        return
    for name, subcommand in verbs_of(command):
        subpath = [*path, name]
        yield f'.SH "{" ".join(subpath[1:]).upper()}"'
        yield from _synopsis(subpath, subcommand)
        yield ".PP"
        yield from _story(subcommand)
        yield from _options(subcommand, "")
        yield from _inner(subpath, subcommand)


def _synopsis(path: list[str], command: click.Command) -> Iterator[str]:
    context = click.Context(command, info_name=" ".join(path))
    pieces = " ".join(command.collect_usage_pieces(context))
    yield f".B {_escaped(' '.join(path))}"
    yield _escaped(pieces)


def _story(command: click.Command) -> Iterator[str]:
    text, _, examples = cleandoc(command.help or "").partition(EXAMPLES)
    yield _escaped(re.sub(r"\n\n+", "\n.PP\n", text.strip()))
    if examples:
        yield from (".PP", "Examples:", ".PP", ".nf")
        yield _escaped(dedent(examples).rstrip())
        yield ".fi"


def _options(command: click.Command, title: str) -> Iterator[str]:
    context = click.Context(command)
    options = (e for e in command.get_params(context) if isinstance(e, click.Option))
    records = [each.get_help_record(context) for each in options]
    found = [each for each in records if each is not None]
    if found and title:
        yield title
    for names, meaning in found:
        yield from (".TP", f".B {_escaped(names)}", _escaped(meaning) or "\\&")


def _escaped(text: str) -> str:
    """Escape text for roff, leaving `.PP` requests intact."""
    lines = text.replace("\\", "\\e").replace("-", "\\-").splitlines()
    return "\n".join(
        f"\\&{each}" if each[:1] in (".", "'") and each != ".PP" else each
        for each in lines
    )
