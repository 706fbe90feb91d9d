"""What `clusterctl config import` says of a CIB."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.config.cib.convert import import_cib
from clusterd.config.cib.convert_report import Disposition, ImportNote
from clusterd.config.cib.errors import CibError
from clusterd.config.diagnostic import render_all
from clusterd.config.writer import write


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """The configuration as YAML, or what is wrong with the CIB.

    With both, something in the YAML has to be put right by hand.
    """

    file: str
    text: str | None = None
    report: tuple[ImportNote, ...] = ()
    trouble: str = ""

    def told(self, *, everything: bool) -> Iterator[str]:
        """Yield the lines for people: what matters, or everything; then how much."""
        for each in self.report:
            if everything or each.disposition is not Disposition.CARRIED:
                yield each.render(self.file)
        counts = Counter(each.disposition for each in self.report)
        changed, left = counts[Disposition.CHANGED], counts[Disposition.LEFT]
        yield f"{self.file}: imported; {changed} changed, {left} left behind"


def import_text(data: bytes, file: str) -> Answer:
    """Read a CIB; never raises for what it may hold."""
    try:
        imported = import_cib(data, file=file)
    except CibError as error:
        return Answer(file=file, trouble=str(error))
    return Answer(
        file=file,
        text=write(imported.configuration),
        report=imported.report,
        trouble=render_all(imported.errors),
    )
