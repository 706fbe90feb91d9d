"""Send the API requests of one `clusterctl` invocation and print its output."""

import json
import os
import pwd
import shutil
import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, TextIO, TypeVar, cast

import click

from clusterd.api.client import Client, LocalClient, Stream
from clusterd.api.protocol import SOCKET_PATH, TIMEOUT, Json
from clusterd.cli.errors import CommandLineError
from clusterd.cli.layout import (
    Cell,
    Lines,
    ansi_text,
    for_encoding,
    format_tsv,
    line,
    plain_text,
    table,
    without_controls,
    wrap_lines,
)

if TYPE_CHECKING:
    from clusterd.state.documents import StatusDocument

T = TypeVar("T", bound=Mapping[str, object])
DATA_FORMATS = ("json", "yaml", "tsv", "name")
_NAME_KEYS = ("name", "names", "id", "resource", "node", "version", "target", "other")
"""`-o name` prints the first of these keys that a document has."""
CHANGE_TIMEOUT = 5.0
"""Seconds to wait for a commit; long enough for a leader election."""
HEALTH_TIMEOUT = 5.0
"""Seconds; includes waiting for nodes that do not respond."""
NODE_CHECK_TIMEOUT = 30.0
"""Seconds to wait for a change that HAProxy or an agent may check on all nodes."""
API_VERSION = "clusterd/v1"
"""Keys may be added within a version; any other change needs a new one."""
_CLOSED: set[TextIO] = set()
"""The streams whose reader has gone, as after `| head`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Session:
    """The resolved shared options, with methods to send requests and print results."""

    socket_path: str = SOCKET_PATH
    context: str = ""
    """The remote cluster to use, or "" for the daemon at `socket_path`."""
    timeout: float | None = None
    output: str = "table"
    is_colored: bool = False
    is_confirmed: bool = False
    """The command has `--yes` or `--dry-run`, so it needs no confirmation."""

    @property
    def is_data_output(self) -> bool:
        """Whether the output format is meant for programs."""
        return self.output in DATA_FORMATS

    @property
    def is_interactive(self) -> bool:
        """Whether a user is at a terminal and can be prompted."""
        return sys.stdin.isatty() and sys.stdout.isatty() and not self.is_data_output

    @property
    def may_ask(self) -> bool:
        """Whether to ask for a confirmation that a script need not give."""
        return self.is_interactive and not self.is_confirmed

    @property
    def has_reader(self) -> bool:
        """Whether stdout is still read. Only endless commands end if it is not."""
        return sys.stdout not in _CLOSED

    @property
    def width(self) -> int:
        """The terminal width or $COLUMNS; 120 if neither is known."""
        return shutil.get_terminal_size((120, 40)).columns

    @property
    def table_width(self) -> int | None:
        """The width for tables, or None in a pipe, where rows must not wrap."""
        return self.width if self.is_interactive else None

    def client(self, grace: float = 1.0) -> Client:
        """Return a client for the local daemon or the selected context."""
        if self.context:
            from clusterd.cli.contexts import connect_context  # noqa: PLC0415  # Loads TLS.

            return connect_context(self.context, grace)
        return LocalClient(self.socket_path, author(), grace)

    def query(
        self,
        method: str,
        args: Mapping[str, Json] | None = None,
        timeout: float = TIMEOUT,
    ) -> Json:
        """Send a request; `--timeout` overrides `timeout`. Raises ApiError."""
        return self.client().request(method, args, self.timeout or timeout)

    def change(
        self, method: str, args: Mapping[str, Json], timeout: float = CHANGE_TIMEOUT
    ) -> Json:
        """Like `query`, but wait long enough for a commit."""
        return self.query(method, args, timeout)

    def send_configuration(
        self, method: str, args: Mapping[str, Json], timeout: float = CHANGE_TIMEOUT
    ) -> Json:
        """Like `change`, but wait longer if the nodes may have to check the `text`.

        They check load balancers, and the parameters of shipped agents, which a command
        with a `hold` does not change.
        """
        text = str(args.get("text"))
        has_agents = "clusterd:" in text and "hold" not in args
        has_checks = has_agents or "load-balancers" in text
        return self.query(method, args, NODE_CHECK_TIMEOUT if has_checks else timeout)

    def query_list(
        self, method: str, key: str, args: Mapping[str, Json] | None = None
    ) -> list[Any]:
        """Return the list under `key` in the response. Raises ApiError."""
        return cast("dict[str, list[Any]]", self.query(method, args))[key]

    def status(self) -> "StatusDocument":
        """Fetch the cluster status. Raises ApiError."""
        return cast("StatusDocument", self.query("status"))

    def confirm(
        self, question: str, refusal: str, *, expected: str | None = None
    ) -> None:
        """Ask for a yes, or for the word `expected`. Raises click.Abort if declined.

        Without a terminal, raises CommandLineError with the text `refusal`.
        """
        if self.is_confirmed:
            return
        if not self.is_interactive:
            raise CommandLineError(refusal)
        if expected is None:
            click.confirm(question, abort=True, err=True)
        elif click.prompt(question, err=True) != expected:
            raise click.Abort

    def stream(
        self, method: str, args: Mapping[str, Json], timeout: float, *, endless: bool
    ) -> Stream:
        """Open an event stream. Raises ApiError."""
        return self.client().stream(method, args, timeout, endless=endless)

    def print_lines(self, lines: Lines) -> None:
        """Print styled lines on stdout."""
        text = ansi_text(lines) if self.is_colored else plain_text(lines)
        _print(text, sys.stdout)

    def write(self, text: str) -> None:
        """Print text on stdout, without control characters."""
        _print(without_controls(text), sys.stdout)

    def print_document(self, shape: type[T], document: T) -> None:
        """Print one document in the selected data format."""
        if not self._print_flat([document]):
            self._print_structured(wrap_document(shape, document))

    def print_result(
        self, shape: type[T], document: T, text: str | Lines, *hints: str
    ) -> None:
        """Print the document in a data format, or else `text` and then `hints`."""
        if self.is_data_output:
            self.print_document(shape, document)
            return
        if isinstance(text, str):
            self.write(text)
        else:
            self.print_lines(text)
        for each in hints:
            self.inform(each)

    def print_rows(
        self,
        shape: type[T],
        documents: Sequence[T],
        header: Sequence[str],
        rows: Iterable[Sequence[Cell]],
        empty: str,
    ) -> None:
        """Print the documents in a data format, or else their rows or `empty`."""
        lines = partial(table, header, rows, self.table_width)
        self.print_items(shape, documents, lines, empty)

    def print_items(
        self,
        shape: type[T],
        documents: Sequence[T],
        render: Callable[[], Lines],
        empty: str,
    ) -> None:
        """Print the documents in a data format, or else `render()` or `empty`."""
        if self.is_data_output:
            self.print_list(shape, documents)
        elif documents:
            self.print_lines(render())
        else:
            self.inform(empty)

    def print_json_line(self, shape: type[T], document: T) -> None:
        """Print a document as one line of JSON."""
        self.write(json.dumps(wrap_document(shape, document)))

    def print_list(self, shape: type[T], documents: Sequence[T]) -> None:
        """Print documents of one type as a list in the selected data format."""
        if not self._print_flat(documents):
            self._print_structured(wrap_list(shape, documents))

    def _print_flat(self, documents: Sequence[Mapping[str, object]]) -> bool:
        """Print the documents and return True if the format is `tsv` or `name`."""
        if self.output == "tsv":
            self.print_tsv(documents)
        elif self.output == "name":
            for each in documents:
                name = next((each[key] for key in _NAME_KEYS if key in each), "")
                self.write(str(name[0] if isinstance(name, list) else name))
        return self.output in ("tsv", "name")

    def _print_structured(self, data: Mapping[str, object]) -> None:
        if self.output == "yaml":
            import yaml  # noqa: PLC0415  # Takes 20 ms to import.

            text = yaml.safe_dump(data, sort_keys=False, allow_unicode=True)
            self.write(text.rstrip("\n"))
        else:
            self.write(json.dumps(data, indent=2))

    def print_tsv(self, documents: Sequence[Mapping[str, object]]) -> None:
        """Print documents as tab-separated values with a header line."""
        if documents:
            self.write(format_tsv(documents))

    def inform(self, text: str) -> None:
        """Print a message on stderr."""
        inform(text)


def inform(text: str) -> None:
    """Print a message on stderr, word-wrapped on a terminal."""
    text = without_controls(text)
    if sys.stderr.isatty():
        width = shutil.get_terminal_size((120, 40)).columns
        text = plain_text(wrap_lines(map(line, text.split("\n")), width))
    _print(text, sys.stderr)


def inform_lines(lines: Lines, *, is_colored: bool) -> None:
    """Print styled lines on stderr, word-wrapped on a terminal."""
    if sys.stderr.isatty():
        lines = wrap_lines(lines, shutil.get_terminal_size((120, 40)).columns)
    _print(ansi_text(lines) if is_colored else plain_text(lines), sys.stderr)


def _print(text: str, stream: TextIO) -> None:
    encoding = stream.encoding or "utf-8"
    encoded = for_encoding(text, stream.encoding).encode(encoding, "backslashreplace")
    try:
        print(encoded.decode(encoding), file=stream, flush=True)
    except BrokenPipeError:  # Lost output changes neither effect nor exit code.
        # Python flushes the stream again at exit; that must not fail.
        os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
        _CLOSED.add(stream)


def author() -> str:
    """Return the invoking user's login name, also under sudo."""
    names = (os.environ.get(key) for key in ("SUDO_USER", "USER", "LOGNAME"))
    return next((name for name in names if name), None) or _account()


def _account() -> str:
    try:
        return pwd.getpwuid(os.getuid()).pw_name
    except KeyError:
        return str(os.getuid())


def now_wall() -> float:
    """Return the local wall-clock time, for `--for` and `--until`."""
    return time.time()  # noqa: TID251  # The user's own clock is meant.


def use_color(*, refused: bool) -> bool:
    """Return whether stdout is a terminal with color enabled. See no-color.org."""
    if refused or os.environ.get("NO_COLOR") or os.environ.get("TERM") == "dumb":
        return False
    return sys.stdout.isatty()


def kind_of(shape: type) -> str:
    """Return the `kind` of a document type: `NodeDocument` has kind `Node`."""
    return shape.__name__.removesuffix("Document").removesuffix("Answer")


def wrap_document(shape: type, document: Mapping[str, object]) -> dict[str, object]:
    """Return the document with `apiVersion` and `kind`."""
    return {"apiVersion": API_VERSION, "kind": kind_of(shape), **document}


def wrap_list(shape: type, items: Sequence[Mapping[str, object]]) -> dict[str, object]:
    """Return the documents as the `items` of one list document."""
    kind = f"{kind_of(shape)}List"
    return {"apiVersion": API_VERSION, "kind": kind, "items": list(items)}
