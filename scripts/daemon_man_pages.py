"""Generate the man pages of `clusterd` and `clusterd-web` from their argument parsers.

This is outside the package, because it imports programs that must not import each
other.
"""

import argparse
from collections.abc import Iterator, Mapping
from typing import TypeVar

from clusterd.cli.man_pages import Pages, escape_roff
from clusterd.daemon import options, service
from clusterd.daemon.paths import Paths
from clusterd.daemon.reload.unit_options import NEED_REBOOT
from clusterd.guard import supervisor
from clusterd.host.agent_files import DEFAULT_AGENT_DIRECTORIES
from clusterd.installer import __main__ as installer
from clusterd.web import main as web

_Term = TypeVar("_Term")

_PATHS = Paths()
_BAD_USAGE = "The command line is invalid."

_DAEMON_FILES = {
    _PATHS.data: "The node's persistent state; the default of --data.",
    _PATHS.identity: "The identity of this node.",
    _PATHS.log: "The replicated log. A remote member has none.",
    _PATHS.keys: "The node's certificates and keys.",
    _PATHS.run: "The sockets and the runtime state; the default of --run.",
    _PATHS.api_socket: "The API socket, which clusterctl uses.",
    _PATHS.web_socket: "The API socket for clusterd-web.",
    _PATHS.secrets: "One file for each secret; the default of --secrets.",
    DEFAULT_AGENT_DIRECTORIES[-1]: "The system's OCF agents. The daemon searches here"
    " after the directories of --agents and its own agents.",
}
_DAEMON_SIGNALS = {
    "SIGTERM, SIGINT": "Stop the daemon without moving its resources first. To move"
    " them, use `systemctl stop clusterd`, which runs `clusterd drain`.",
    "SIGHUP": "Replace the daemon with a new process from the installed files, without"
    " moving resources. If the new process cannot start, the old one continues. Prefer"
    " `systemctl reload clusterd`, which waits for the result. The signal is ignored"
    " while the daemon is starting.",
}
_DAEMON_EXITS = {
    0: "The daemon was stopped by a signal or replaced by a reload, or the subcommand"
    " succeeded.",
    service.MUST_RESTART: "The daemon failed, and systemd restarts it; or the"
    " subcommand failed.",
    2: _BAD_USAGE,
    service.CANNOT_RUN: "The daemon met an error that a restart cannot fix, such as a"
    " corrupt database or certificate. systemd does not restart it. Correct the error"
    " that the journal names, then run `systemctl start clusterd`.",
}
_SUBCOMMAND_EXITS = (
    "`clusterd try` exits with the status of its command or shell. If `clusterd try`"
    " cannot apply its configuration, or `clusterd drain` cannot set the standby, it"
    " exits with the status of clusterctl."
)

_WEB_FILES = {
    _PATHS.web_socket: "The daemon's socket for this process; the default of --socket."
}
_WEB_SIGNALS = {
    "SIGTERM, SIGINT": "Stop listening, end the event streams and exit. The cluster is"
    " not affected."
}
_WEB_EXITS = {
    0: "The server was stopped by SIGINT. After SIGTERM, it shuts down in the same way"
    " and then terminates by that signal.",
    1: "The server cannot listen on the address of --listen.",
    2: _BAD_USAGE,
    web.CANNOT_RUN: "The extra `web` is not installed, the certificate or its key"
    " cannot be loaded, or --tls-cert is required and missing. systemd does not restart"
    " the server.",
}


def daemon_man_pages() -> Pages:
    """Return the pages of `clusterd` and `clusterd-web`."""
    return {
        "clusterd.1": "\n".join(_daemon_page()) + "\n",
        "clusterd-web.1": "\n".join(_web_page()) + "\n",
    }


def _daemon_page() -> Iterator[str]:
    parser = options.argument_parser()
    yield from _heading(parser, "the cluster resource manager daemon")
    yield from _synopsis("clusterd", "[OPTIONS]")
    yield ".br"
    yield from _synopsis("clusterd witness", "[TOKEN] [OPTIONS]")
    yield ".br"
    yield from _synopsis("clusterd", "SUBCOMMAND [OPTIONS]")
    # The description continues with a list of the subcommands, which have sections.
    summary = (parser.description or "").partition("\n\n")[0]
    yield from _description(parser, summary)
    yield ".PP"
    yield _text(
        "`systemctl reload clusterd` applies the options of an edited unit. It is"
        " refused if one of these options has changed, because they need a reboot: "
        + ", ".join(f"--{name}" for name in NEED_REBOOT)
        + "."
    )
    yield from _subcommands()
    yield from _list_section("FILES", _DAEMON_FILES)
    yield from _list_section("SIGNALS", _DAEMON_SIGNALS)
    yield from _list_section("EXIT STATUS", _DAEMON_EXITS)
    yield from (".PP", _text(_SUBCOMMAND_EXITS))
    yield from (".SH SEE ALSO", ".BR clusterctl (1),", ".BR clusterd\\-web (1)")


def _web_page() -> Iterator[str]:
    parser = web.argument_parser()
    yield from _heading(parser, "serve the dashboard and the HTTP APIs of clusterd")
    yield from _synopsis(parser.prog, "[OPTIONS]")
    yield from _description(parser, parser.description or "")
    yield from _list_section("FILES", _WEB_FILES)
    yield from _list_section("SIGNALS", _WEB_SIGNALS)
    yield from _list_section("EXIT STATUS", _WEB_EXITS)
    yield from (".SH SEE ALSO", ".BR clusterctl\\-ui (1),", ".BR clusterd (1)")


def _heading(parser: argparse.ArgumentParser, summary: str) -> Iterator[str]:
    yield f'.TH "{parser.prog.upper()}" "1" "" "clusterd" "clusterd"'
    yield from (".nh", ".ad l")  # Hyphenation would split paths and options.
    yield from (".SH NAME", f"{parser.prog} \\- {_text(summary)}", ".SH SYNOPSIS")


def _synopsis(command: str, arguments: str) -> Iterator[str]:
    yield f".B {_text(command)}"
    if arguments:
        yield _text(arguments)


def _description(parser: argparse.ArgumentParser, summary: str) -> Iterator[str]:
    """Yield the sections DESCRIPTION and OPTIONS of a program."""
    yield from (".SH DESCRIPTION", _text(summary), ".PP", _text(parser.epilog or ""))
    yield ".PP"
    yield _text(
        f"systemd runs it as {parser.prog}.service. To change its options, override"
        f" ExecStart with `systemctl edit {parser.prog}`."
    )
    arguments = {_label(each): _help(each) for each in _actions(parser)}
    yield from _list_section("OPTIONS", arguments)


def _subcommands() -> Iterator[str]:
    parsers = {"guard": supervisor.argument_parser()}
    for action in _actions(installer.argument_parser()):
        if isinstance(action.choices, dict):
            parsers |= action.choices
    yield from (".SH SUBCOMMANDS", _text("Each subcommand also accepts --help."))
    for name in options.SUBCOMMANDS:
        parser = parsers[name]
        actions = [each for each in _actions(parser) if each.dest != "help"]
        yield f'.SS "{name}"'
        yield from _synopsis(parser.prog, " ".join(f"[{_label(e)}]" for e in actions))
        yield from (".PP", _text(parser.description or ""))
        yield from _list({_label(each): _help(each) for each in actions})


def _actions(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    return parser._actions  # noqa: SLF001  # argparse has no public list of them.


def _label(action: argparse.Action) -> str:
    """Return an argument as it is typed, such as `--watchdog [DEVICE]`.

    The formatter of argparse is not used, because its output depends on the version
    of Python.
    """
    choices = "|".join(map(str, action.choices or ()))
    value = str(action.metavar or choices or action.dest.upper())
    if not action.option_strings:
        return value
    names = ", ".join(action.option_strings)
    if action.nargs == 0:
        return names
    return f"{names} [{value}]" if action.nargs == "?" else f"{names} {value}"


def _help(action: argparse.Action) -> str:
    return (action.help or "") % {"default": action.default}


def _list_section(title: str, items: Mapping[_Term, str]) -> Iterator[str]:
    yield f".SH {title}"
    yield from _list(items)


def _list(items: Mapping[_Term, str]) -> Iterator[str]:
    for term, meaning in items.items():
        yield from (".TP", f".B {_text(str(term))}", _text(meaning))


def _text(text: str) -> str:
    """Return a paragraph as one line of roff."""
    return escape_roff(" ".join(text.split()))
