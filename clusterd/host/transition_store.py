"""The inputs of the last transitions, so that each can be decided once more.

One file for each: a line of JSON that says what it is, then the compressed state. What
is older than the newest `COUNT_MAX`, or than the newest `BYTES_MAX` bytes, is removed.
"""

import hashlib
import json
import re
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path

from clusterd import __version__
from clusterd.host.files import sync_directory, write_atomically
from clusterd.model.cluster import ClusterState
from clusterd.model.transition import Transition
from clusterd.wire.codec import Codec, decode, encode
from clusterd.wire.errors import DecodingError, UnsupportedVersionError, WireError

TRANSITIONS_DIRECTORY = Path("/var/lib/clusterd/transitions")
"""Where the daemon keeps them, unless its data is elsewhere."""
FORMAT = 1
COUNT_MAX = 200
BYTES_MAX = 64 * 1024 * 1024
_NAME = re.compile(r"(\d{1,18})-(\d{1,18})")
_HEADER_MAX = 64 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedHeader:
    """What a file begins with.

    `name`: the id of the transition in history. `digest`: of the whole transition that
    `program` decided on (SHA-256 of its canonical form). `size` and `checksum` are
    those of the bytes that follow.
    """

    format: int
    name: str
    program: str
    at_wall: float
    index: int
    digest: str
    summary: tuple[str, ...] = ()
    size: int
    checksum: str


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedInput:
    """The state a transition was decided from, exactly as it was."""

    header: SavedHeader
    state: ClusterState


class SavedInputError(Exception):
    """A saved input cannot be had."""


class UnknownTransitionError(SavedInputError):
    """None is saved under that name; `near` are names it may have meant."""

    def __init__(self, name: str, suggestions: tuple[str, ...]) -> None:
        super().__init__(f'no input of a transition "{name}" is saved here')
        self.name = name
        self.suggestions = suggestions


class CorruptInputError(SavedInputError):
    """The file is damaged, or not one of ours."""

    def __init__(self, path: Path, cause: str) -> None:
        super().__init__(f"{path}: {cause}")
        self.path = path
        self.cause = cause


class IncompatibleInputError(SavedInputError):
    """Another version wrote it, in a form that this one does not read."""


class TransitionStore:
    """The folder with the saved inputs. One process writes, any may read."""

    def __init__(
        self,
        directory: Path = TRANSITIONS_DIRECTORY,
        *,
        count_max: int = COUNT_MAX,
        bytes_max: int = BYTES_MAX,
    ) -> None:
        """Use `folder`; it is made when something is saved."""
        self._directory = directory
        self._count_max = count_max
        self._bytes_max = bytes_max

    def save(
        self,
        name: str,
        state: ClusterState,
        transition: Transition,
        summary: tuple[str, ...] = (),
    ) -> None:
        """Keep the input of a transition, then remove what is too old or too much.

        A reader sees all of it or nothing. Raises OSError; ValueError for a name that
        is none.
        """
        path = self._path(name)
        if path is None:
            raise ValueError(f"`{name}` is no id of a transition")
        payload = zlib.compress(encode(state, ClusterState), level=1)
        header = SavedHeader(
            format=FORMAT,
            name=name,
            program=__version__,
            at_wall=state.now_wall,
            index=state.index,
            digest=transition_digest(transition),
            summary=summary,
            size=len(payload),
            checksum=hashlib.sha256(payload).hexdigest(),
        )
        self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        # A sync would hold up those of the log; what a power cut tears is noticed.
        whole = encode(header, SavedHeader) + b"\n" + payload
        write_atomically(path, whole, durable=False)
        self._trim()

    def names(self) -> tuple[str, ...]:
        """Return what is saved, the newest first."""
        return tuple(path.stem for path in self._files())

    def headers(self) -> Iterator[SavedHeader | SavedInputError]:
        """Yield what is known of each without reading it all, the newest first."""
        for path in self._files():
            try:
                with path.open("rb") as file:
                    yield _parse_header(path, file.readline(_HEADER_MAX))
            except FileNotFoundError:
                continue  # Trimmed just now.
            except SavedInputError as error:
                yield error

    def load(self, name: str) -> SavedInput:
        """Return a saved input. Raises SavedInputFault, OSError."""
        path = self._path(name)
        try:
            content = path.read_bytes() if path is not None else None
        except FileNotFoundError:
            content = None
        if path is None or content is None:
            raise UnknownTransitionError(name, self._suggest_names(name))
        line, _, payload = content.partition(b"\n")
        header = _parse_header(path, line)
        return SavedInput(header=header, state=_parse_state(path, header, payload))

    def _path(self, name: str) -> Path | None:
        found = _NAME.fullmatch(name)
        return self._directory / f"{name}.input" if found is not None else None

    def _files(self) -> list[Path]:
        """Return the files, that of the newest transition first."""
        found = [each for each in self._directory.glob("*.input") if _sort_key(each)]
        return sorted(found, key=_sort_key, reverse=True)

    def _suggest_names(self, name: str) -> tuple[str, ...]:
        names = self.names()
        return tuple(get_close_matches(name, names, n=3)) or names[:3]

    def _trim(self) -> None:
        for torn in self._directory.glob(".*.input.*"):
            torn.unlink(missing_ok=True)  # Of a writer that died in the middle.
        budget = self._bytes_max
        removed = False
        for number, path in enumerate(self._files()):
            budget -= path.stat().st_size
            # The newest one stays, however large it is.
            if number and (number >= self._count_max or budget < 0):
                path.unlink(missing_ok=True)
                removed = True
        if removed:
            sync_directory(self._directory)


def transition_digest(transition: Transition) -> str:
    """Return what tells transitions apart: the SHA-256 of every bit of one."""
    return hashlib.sha256(_TRANSITIONS.encode(transition)).hexdigest()


_TRANSITIONS = Codec[Transition](Transition)


def _sort_key(path: Path) -> tuple[int, int] | tuple[()]:
    """Return the numbers of term and plan; they only ever grow."""
    found = _NAME.fullmatch(path.stem)
    return (int(found[1]), int(found[2])) if found is not None else ()


def _parse_header(path: Path, line: bytes) -> SavedHeader:
    try:
        data = json.loads(line)
        format_ = data["format"]
    except (ValueError, TypeError, KeyError) as error:
        raise CorruptInputError(
            path, f"it does not begin as a saved input: {error}"
        ) from None
    if format_ != FORMAT:
        raise IncompatibleInputError(
            str(UnsupportedVersionError(str(path), str(format_), str(FORMAT)))
        )
    try:
        return decode(SavedHeader, line)
    except DecodingError as error:
        raise CorruptInputError(path, f"its first line is damaged: {error}") from None


def _parse_state(path: Path, header: SavedHeader, payload: bytes) -> ClusterState:
    if len(payload) != header.size:
        cause = f"{header.size} bytes should follow its first line, {len(payload)} do"
        raise CorruptInputError(path, cause)
    if hashlib.sha256(payload).hexdigest() != header.checksum:
        raise CorruptInputError(path, "its checksum is wrong")
    try:
        return decode(ClusterState, zlib.decompress(payload))
    except WireError as error:
        raise IncompatibleInputError(
            f"{path}: written by version {header.program}, and this is {__version__}:"
            f" {error}"
        ) from None
