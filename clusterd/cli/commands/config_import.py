"""`clusterctl config import`: convert the configuration of another cluster manager."""

import shlex
from collections import Counter
from collections.abc import Sequence
from typing import TypedDict

import click

from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command
from clusterd.cli.errors import CommandLineError, file_errors
from clusterd.cli.options import session_options
from clusterd.cli.private_files import protect_stdout, write_private_text
from clusterd.cli.session import Session
from clusterd.config.diagnostic import render_all
from clusterd.config.import_report import Disposition, ImportNote
from clusterd.config.import_summary import summarize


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


@click.command(name="import", cls=Command)
@click.argument("files", metavar="[[NODE=]FILE]...", nargs=-1)
@click.option(
    "-f", "--file", "file_option", metavar="FILE", help="Input file; - reads stdin."
)
@click.option(
    "--out", metavar="FILE", help="Write the configuration to FILE instead of stdout."
)
@click.option(
    "--report", is_flag=True, help="Report every item, also those without effect."
)
@click.option(
    "--master", metavar="NODE", default="",
    help="keepalived's current master, for instances without an address.",
)  # fmt: skip
@click.option(
    "--hosts", metavar="N", type=click.IntRange(2, 32),
    help="Number of keepalived hosts, if the files and the cluster do not show it.",
)  # fmt: skip
@click.option(
    "--offline", is_flag=True, help="Do not ask the cluster for the names of its nodes."
)
@session_options("text", "json", "yaml")
def import_(
    session: Session,
    files: tuple[str, ...],
    file_option: str | None,
    out: str | None,
    master: str,
    hosts: int | None,
    *,
    report: bool,
    offline: bool,
) -> int:
    """Convert a Pacemaker CIB or a keepalived.conf to a clusterd configuration.

    Works without a daemon and does not change the cluster. The format is recognized by
    the content. Whatever was altered or lost is reported with its line. Exits with 64
    if the input is invalid, or if a part of it is refused.

    A CIB may be compressed with bzip2, and may hold only the configuration section. The
    output of `crm configure show` is read through crmsh, which must be installed. For
    keepalived, give the file of this host, or one file for each host.

    Examples:
      clusterctl config import cib.xml > site.yaml
      clusterctl config import cib.xml --out site.yaml --report
      clusterctl config import /etc/keepalived/keepalived.conf --out site.yaml
      clusterctl config import lb1=master.conf lb2=backup.conf --out site.yaml
    """
    from clusterd.cli import import_formats  # noqa: PLC0415  # Loads lxml and yaml.

    protect_stdout()
    if bool(files) == (file_option is not None):
        raise CommandLineError("specify either FILE or --file (- for stdin)")
    try:
        result = import_formats.convert_files(
            files or [file_option or "-"],
            session,
            master,
            hosts or 0,
            is_offline=offline,
        )
    except import_formats.UnreadableInputError as error:
        session.inform(str(error))
        return Exit.USAGE
    if session.is_data_output or out is None:
        remarks = [_remark(each, result.name) for each in result.notes]
        document = ImportDocument(configuration=result.text, report=remarks)
        session.print_result(ImportDocument, document, result.text.rstrip("\n"))
    if out is not None:
        with file_errors(out):
            write_private_text(out, result.text)
    for each in result.notes if report else summarize(result.notes):
        session.inform(each.render(result.name))
    session.inform(f"{result.name}: imported; {_totals(result.notes)}")
    is_refused = any(each.disposition is Disposition.REFUSED for each in result.notes)
    if result.errors:  # The YAML needs manual correction.
        session.inform(render_all(result.errors))
    elif result.apply_options is not None and not is_refused:
        words = shlex.join([out or "FILE", *result.apply_options])
        session.inform(f"to apply it, run: clusterctl config apply {words}")
    return Exit.USAGE if result.errors or is_refused else Exit.DONE


def _remark(note: ImportNote, file: str) -> RemarkDocument:
    return RemarkDocument(
        fate=note.disposition.value,
        file=note.file or file,
        line=note.line,
        text=note.text,
    )


def _totals(notes: Sequence[ImportNote]) -> str:
    counts = Counter(each.disposition for each in notes)
    changed, left = counts[Disposition.CHANGED], sum(each.is_loss for each in notes)
    review = counts[Disposition.REVIEW]
    more = f", {review} to review" if review else ""
    if refused := counts[Disposition.REFUSED]:
        more += f", {refused} refused; correct the result before you apply it"
    return f"{changed} item(s) changed, {left} not imported{more}"
