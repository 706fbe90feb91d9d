"""The I/O of one `clusterctl` invocation: API requests and output."""

import json
import os
import pwd
import shutil
import sys
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeVar

from clusterd.api.client import Client, LocalClient, Stream
from clusterd.api.protocol import SOCKET_PATH, TIMEOUT, Json
from clusterd.cli.kinds import listed, versioned
from clusterd.cli.picture import (
    Cell,
    Picture,
    for_encoding,
    hung,
    inked,
    line,
    table,
    text_of,
)

T = TypeVar("T", bound=Mapping[str, object])
DATA = ("json", "yaml", "tsv", "name")
_NAMING = ("name", "names", "id", "resource", "node", "version", "target", "other")
"""`-o name` prints the first of these keys that a document has."""
CHANGE_TIMEOUT = 5.0
"""Seconds to wait for a commit; long enough for a leader election."""


class ReaderGone(Exception):
    """The reader closed stdout, as `| head` does. The command exits with 0.

    This replaces BrokenPipeError, which click would turn into exit code 1.
    """


@dataclass(frozen=True, slots=True, kw_only=True)
class Session:
    """The resolved shared options, with methods to send requests and print results."""

    socket_path: str = SOCKET_PATH
    context: str = ""
    """The remote cluster to use, or "" for the daemon at `socket_path`."""
    timeout: float | None = None
    output: str = "table"
    is_colored: bool = False

    @property
    def is_data(self) -> bool:
        """Whether the output format is meant for programs."""
        return self.output in DATA

    @property
    def is_terminal(self) -> bool:
        """Whether a user is at a terminal and can be prompted."""
        return sys.stdin.isatty() and sys.stdout.isatty() and not self.is_data

    @property
    def width(self) -> int:
        """The terminal width or $COLUMNS; 120 if neither is known."""
        return shutil.get_terminal_size((120, 40)).columns

    @property
    def table_width(self) -> int | None:
        """The width for tables, or None in a pipe, where rows must not wrap."""
        return self.width if self.is_terminal else None

    def client(self, grace: float = 1.0) -> Client:
        """Return a client for the local daemon or the selected context."""
        if self.context:
            from clusterd.cli.elsewhere import client_of  # noqa: PLC0415  # Loads TLS.

            return client_of(self.context, grace)
        return LocalClient(self.socket_path, author(), grace)

    def ask(self, method: str, args: Mapping[str, Json] | None = None) -> Json:
        """Send a read-only request. Raises AnswerFault."""
        return self.client().request(method, args, self.timeout or TIMEOUT)

    def change(self, method: str, args: Mapping[str, Json]) -> Json:
        """Send a request that changes the cluster. Raises AnswerFault."""
        return self.client().request(method, args, self.timeout or CHANGE_TIMEOUT)

    def stream(
        self, method: str, args: Mapping[str, Json], timeout: float, *, endless: bool
    ) -> Stream:
        """Open an event stream. Raises AnswerFault."""
        return self.client().stream(method, args, timeout, endless=endless)

    def draw(self, lines: Picture) -> None:
        """Print styled lines on stdout."""
        text = inked(lines) if self.is_colored else text_of(lines)
        self.write(text)

    def tabulate(self, header: Sequence[str], rows: Iterable[Sequence[Cell]]) -> None:
        """Print a table on stdout."""
        self.draw(table(header, rows, self.table_width))

    def write(self, text: str) -> None:
        """Print text on stdout, replacing characters that its encoding lacks."""
        encoding = sys.stdout.encoding
        shown = for_encoding(text, encoding)
        encoded = shown.encode(encoding or "utf-8", "backslashreplace")
        try:
            print(encoded.decode(encoding or "utf-8"), flush=True)  # noqa: T201
        except BrokenPipeError:
            raise ReaderGone from None

    def data(self, shape: type[T], document: T) -> None:
        """Print one document in the selected data format."""
        if not self._listed([document]):
            self._structured(versioned(shape, document))

    def line(self, shape: type[T], document: T) -> None:
        """Print a document as one line of JSON."""
        self.write(json.dumps(versioned(shape, document)))

    def items(self, shape: type[T], documents: Sequence[T]) -> None:
        """Print documents of one type as a list in the selected data format."""
        if not self._listed(documents):
            self._structured(listed(shape, documents))

    def _listed(self, documents: Sequence[Mapping[str, object]]) -> bool:
        """Print the documents and return True if the format is `tsv` or `name`."""
        if self.output == "tsv":
            self.rows(documents)
        elif self.output == "name":
            for each in documents:
                name = next((each[key] for key in _NAMING if key in each), "")
                self.write(str(name[0] if isinstance(name, list) else name))
        return self.output in ("tsv", "name")

    def _structured(self, data: Mapping[str, object]) -> None:
        if self.output == "yaml":
            import yaml  # noqa: PLC0415  # Takes 20 ms to import.

            text = yaml.safe_dump(data, sort_keys=False, allow_unicode=True)
            self.write(text.rstrip("\n"))
        else:
            self.write(json.dumps(data, indent=2))

    def rows(self, documents: Sequence[Mapping[str, object]]) -> None:
        """Print documents as tab-separated values with a header line."""
        from clusterd.cli.tsv import tsv  # noqa: PLC0415  # Only this format.

        if documents:
            self.write(tsv(documents))

    def say(self, text: str) -> None:
        """Print a message on stderr."""
        say(text)


def say(text: str) -> None:
    """Print a message on stderr, word-wrapped on a terminal."""
    if sys.stderr.isatty():
        width = shutil.get_terminal_size((120, 40)).columns
        lines = (part for each in text.split("\n") for part in hung(line(each), width))
        text = text_of(tuple(lines))
    encoding = sys.stderr.encoding
    shown = for_encoding(text, encoding)
    encoded = shown.encode(encoding or "utf-8", "backslashreplace")
    print(encoded.decode(encoding or "utf-8"), file=sys.stderr, flush=True)  # noqa: T201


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


def wants_colour(*, refused: bool) -> bool:
    """Return whether stdout is a terminal with color enabled. See no-color.org."""
    if refused or os.environ.get("NO_COLOR") or os.environ.get("TERM") == "dumb":
        return False
    return sys.stdout.isatty()
