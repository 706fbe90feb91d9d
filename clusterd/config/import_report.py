"""The import report: which parts of the input were kept, changed or not imported."""

from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple


class Disposition(Enum):
    """What the import did with one part of the input."""

    CARRIED = "carried over"
    CHANGED = "changed"
    LEFT = "left behind"
    REVIEW = "review"
    """Imported, but the operator must act or expect different behaviour."""
    REFUSED = "refused"
    """The result is unsafe or loses a service, until the operator corrects that."""


class Place(NamedTuple):
    """A line of one of several input files."""

    file: str
    line: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportNote:
    """One line of the report. `line` is the line of the input, or 0 if unknown."""

    disposition: Disposition
    line: int
    text: str
    is_loss: bool = False
    """Configuration that may have had an effect has none after the import."""
    file: str = ""
    """The file that has the line, if the import reads several."""

    def render(self, file: str) -> str:
        """Return `cib.xml:12: not imported: ...`."""
        file = self.file or file
        place = f"{file}:{self.line}" if self.line else file
        is_left = self.disposition is Disposition.LEFT
        label = "not imported" if is_left else self.disposition.value
        return f"{place}: {label}: {self.text}"


@dataclass(slots=True)
class ImportReport:
    """Collects the notes of an import, without duplicates."""

    _notes: dict[ImportNote, None] = field(default_factory=dict)

    def notes(self) -> tuple[ImportNote, ...]:
        """Return the notes in the order of their files and lines."""
        return tuple(sorted(self._notes, key=lambda each: (each.file, each.line)))

    def carried(self, line: int | Place, text: str) -> None:
        """Note that something was imported under another name."""
        self._add(Disposition.CARRIED, line, text)

    def changed(self, line: int | Place, text: str) -> None:
        """Note that something was imported in another form with the same effect."""
        self._add(Disposition.CHANGED, line, text)

    def review(self, line: int | Place, text: str) -> None:
        """Note that something was imported but needs the operator's attention."""
        self._add(Disposition.REVIEW, line, text)

    def refused(self, line: int | Place, text: str) -> None:
        """Note that something is unsafe or loses a service, and must be corrected."""
        self._add(Disposition.REFUSED, line, text)

    def left_behind(self, line: int | Place, text: str) -> None:
        """Note that something was not imported, or has no effect in clusterd."""
        self._add(Disposition.LEFT, line, text, is_loss=True)

    def omitted(self, line: int | Place, text: str) -> None:
        """Note that something was not imported, and that nobody will miss it."""
        self._add(Disposition.LEFT, line, text)

    def ignored(self, line: int | Place, text: str) -> None:
        """Note that something was not imported and has no effect in Pacemaker."""
        self.omitted(line, f"{text} (no effect in Pacemaker either)")

    def _add(
        self,
        disposition: Disposition,
        line: int | Place,
        text: str,
        *,
        is_loss: bool = False,
    ) -> None:
        file, number = line if isinstance(line, Place) else ("", line)
        note = ImportNote(
            disposition=disposition, line=number, text=text, is_loss=is_loss, file=file
        )
        self._notes[note] = None
