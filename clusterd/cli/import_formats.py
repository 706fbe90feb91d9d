"""Recognize the format of the files given to `config import`, and convert them."""

from collections.abc import Sequence
from dataclasses import dataclass

from clusterd.cli.cib_files import read_cib_file
from clusterd.cli.crmsh import import_crm_text
from clusterd.cli.errors import CommandLineError, file_errors
from clusterd.config.cib.convert import import_cib
from clusterd.config.cib.crm_text import CrmTextError, is_crm_text
from clusterd.config.cib.errors import CibError
from clusterd.config.diagnostic import Diagnostic
from clusterd.config.import_report import ImportNote
from clusterd.config.writer import write


class UnreadableInputError(Exception):
    """The input cannot be converted; the message gives the places and reasons."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Converted:
    """The YAML text of an import, and its report."""

    name: str
    """What the report calls the input."""
    text: str
    notes: tuple[ImportNote, ...]
    errors: tuple[Diagnostic, ...] = ()
    """Loader errors in `text`, which then needs manual correction."""


def convert_files(paths: Sequence[str]) -> Converted:
    """Convert the files. Raises CommandLineError or UnreadableInputError."""
    if len(paths) > 1:
        raise CommandLineError("specify exactly one file (- for stdin)")
    name = "<stdin>" if paths[0] == "-" else paths[0]
    with file_errors(name):
        data = read_cib_file(paths[0])
    return _convert_pacemaker(name, data)


def _convert_pacemaker(name: str, data: bytes) -> Converted:
    try:
        if is_crm_text(data):
            imported = import_crm_text(data, name)
        else:
            imported = import_cib(data, file=name)
    except CrmTextError as error:
        place = f"{name}:{error.line}" if error.line else name
        raise UnreadableInputError(f"{place}: error: {error}") from None
    except CibError as error:
        raise UnreadableInputError(str(error)) from None
    return Converted(
        name=name,
        text=write(imported.configuration),
        notes=imported.report,
        errors=imported.errors,
    )
