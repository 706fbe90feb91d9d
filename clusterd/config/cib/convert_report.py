"""The import report: which parts of a CIB were kept, changed or left behind."""

from dataclasses import dataclass, field
from enum import Enum


class Disposition(Enum):
    """What the import did with one part of the CIB."""

    CARRIED = "carried over"
    CHANGED = "changed"
    LEFT = "left behind"


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportNote:
    """One line of the report. `line` is the CIB line number, or 0 if unknown."""

    disposition: Disposition
    line: int
    text: str

    def render(self, file: str) -> str:
        """Return `cib.xml:12: left behind: ...`."""
        place = f"{file}:{self.line}" if self.line else file
        return f"{place}: {self.disposition.value}: {self.text}"


@dataclass(slots=True)
class ImportReport:
    """Collects the notes of an import, without duplicates."""

    notes: list[ImportNote] = field(default_factory=list)

    def carried(self, line: int, text: str) -> None:
        """Note that something was imported under another name."""
        self._add(Disposition.CARRIED, line, text)

    def changed(self, line: int, text: str) -> None:
        """Note that something was imported in another form with the same effect."""
        self._add(Disposition.CHANGED, line, text)

    def left_behind(self, line: int, text: str) -> None:
        """Note that something was not imported."""
        self._add(Disposition.LEFT, line, text)

    def _add(self, disposition: Disposition, line: int, text: str) -> None:
        note = ImportNote(disposition=disposition, line=line, text=text)
        if note not in self.notes:
            self.notes.append(note)
