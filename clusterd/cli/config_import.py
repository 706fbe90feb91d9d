"""Convert a CIB to YAML for `clusterctl config import`."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.config.cib.convert import import_cib
from clusterd.config.cib.convert_report import Disposition, ImportNote
from clusterd.config.cib.errors import CibError
from clusterd.config.diagnostic import render_all
from clusterd.config.writer import write


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportResult:
    """The configuration as YAML (`text`), the `errors` in the CIB, or both.

    If both are set, the YAML needs manual correction.
    """

    file: str
    text: str | None = None
    report: tuple[ImportNote, ...] = ()
    errors: str = ""

    def report_lines(self, *, everything: bool) -> Iterator[str]:
        """Yield the report and a summary; unchanged parts only with `everything`."""
        for each in self.report:
            if everything or each.disposition is not Disposition.CARRIED:
                yield each.render(self.file)
        counts = Counter(each.disposition for each in self.report)
        changed, left = counts[Disposition.CHANGED], counts[Disposition.LEFT]
        review = counts[Disposition.REVIEW]
        more = f", {review} to review" if review else ""
        totals = f"{changed} item(s) changed, {left} not imported{more}"
        yield f"{self.file}: imported; {totals}"


def import_text(data: bytes, file: str) -> ImportResult:
    """Convert a CIB. Invalid input is reported in the result, not raised."""
    try:
        imported = import_cib(data, file=file)
    except CibError as error:
        return ImportResult(file=file, errors=str(error))
    return ImportResult(
        file=file,
        text=write(imported.configuration),
        report=imported.report,
        errors=render_all(imported.errors),
    )
