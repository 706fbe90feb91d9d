"""`clusterctl config import`: convert the configuration of another cluster manager."""

from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import TypedDict

import click

from clusterd.api.protocol import Exit
from clusterd.cli.errors import CommandLineError, file_errors
from clusterd.cli.options import session_options
from clusterd.cli.session import Session
from clusterd.config.diagnostic import render_all
from clusterd.config.import_report import Disposition, ImportNote


class RemarkDocument(TypedDict):
    """How one part of the input was imported (`fate`), and its `line` there, or 0."""

    fate: str
    file: str
    line: int
    text: str


class ImportDocument(TypedDict):
    """An imported YAML configuration, with the import report."""

    configuration: str
    report: list[RemarkDocument]


@click.command(name="import")
@click.argument("files", metavar="[FILE]...", nargs=-1)
@click.option(
    "-f", "--file", "file_option", metavar="FILE", help="Input file; - reads stdin."
)
@click.option(
    "--out", metavar="FILE", help="Write the configuration to FILE instead of stdout."
)
@click.option("--report", is_flag=True, help="Also report what was imported unchanged.")
@session_options("text", "json", "yaml")
def import_(
    session: Session,
    files: tuple[str, ...],
    file_option: str | None,
    out: str | None,
    *,
    report: bool,
) -> int:
    """Convert a Pacemaker CIB to an equivalent clusterd configuration.

    Works without a daemon and does not change the cluster. CIB elements that were
    altered or not imported are reported with their line in the CIB. The file may be
    compressed with bzip2, and may hold only the configuration section. Exits with 64
    if it is not a valid CIB, or if a part of it is refused. The output of
    `crm configure show` is read through crmsh, which must be installed.

    Examples:
      clusterctl config import cib.xml > site.yaml
      clusterctl config import cib.xml --out site.yaml --report
    """
    from clusterd.cli import import_formats  # noqa: PLC0415  # Loads lxml and yaml.

    if bool(files) == (file_option is not None):
        raise CommandLineError("specify exactly one file (- for stdin)")
    try:
        result = import_formats.convert_files(files or [file_option or "-"])
    except import_formats.UnreadableInputError as error:
        session.inform(str(error))
        return Exit.USAGE
    if session.is_data_output or out is None:
        remarks = [_remark(each, result.name) for each in result.notes]
        document = ImportDocument(configuration=result.text, report=remarks)
        session.print_result(ImportDocument, document, result.text.rstrip("\n"))
    if out is not None:
        with file_errors(out):
            Path(out).write_text(result.text, encoding="utf-8")
    for each in result.notes:
        if report or each.disposition is not Disposition.CARRIED:
            session.inform(each.render(result.name))
    session.inform(f"{result.name}: imported; {_totals(result.notes)}")
    if result.errors:  # The YAML needs manual correction.
        session.inform(render_all(result.errors))
    is_refused = any(each.disposition is Disposition.REFUSED for each in result.notes)
    return Exit.USAGE if result.errors or is_refused else Exit.DONE


def _remark(note: ImportNote, file: str) -> RemarkDocument:
    return RemarkDocument(
        fate=note.disposition.value,
        file=note.file or file,
        line=note.line,
        text=note.text,
    )


def _totals(notes: Iterable[ImportNote]) -> str:
    counts = Counter(each.disposition for each in notes)
    changed, left = counts[Disposition.CHANGED], counts[Disposition.LEFT]
    review = counts[Disposition.REVIEW]
    more = f", {review} to review" if review else ""
    if refused := counts[Disposition.REFUSED]:
        more += f", {refused} refused; correct the result before you apply it"
    return f"{changed} item(s) changed, {left} not imported{more}"
