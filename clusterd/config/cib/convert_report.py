"""What became of each part of a CIB when it was imported."""

from dataclasses import dataclass, field
from enum import Enum


class Disposition(Enum):
    """What happened to one thing."""

    CARRIED = "carried over"
    CHANGED = "changed"
    LEFT = "left behind"


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportNote:
    """One line of the report. `line` is the place in the CIB, 0 if it has none."""

    disposition: Disposition
    line: int
    text: str

    def render(self, file: str) -> str:
        """Return `cib.xml:12: left behind: ...`."""
        place = f"{file}:{self.line}" if self.line else file
        return f"{place}: {self.disposition.value}: {self.text}"


@dataclass(slots=True)
class ImportReport:
    """The report while it is written."""

    notes: list[ImportNote] = field(default_factory=list)

    def carried(self, line: int, text: str) -> None:
        """Say that something is there under another name."""
        self._add(Disposition.CARRIED, line, text)

    def changed(self, line: int, text: str) -> None:
        """Say that something is there in another form, with the same effect."""
        self._add(Disposition.CHANGED, line, text)

    def left_behind(self, line: int, text: str) -> None:
        """Say that something is not there any more."""
        self._add(Disposition.LEFT, line, text)

    def _add(self, fate: Disposition, line: int, text: str) -> None:
        remark = ImportNote(disposition=fate, line=line, text=text)
        if remark not in self.notes:
            self.notes.append(remark)
