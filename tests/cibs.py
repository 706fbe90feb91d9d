"""Read a CIB as the scheduler's input, or convert just that to a configuration."""

from clusterd.config.cib.convert import _convert, _validated
from clusterd.config.cib.reader import read
from clusterd.config.import_report import ImportReport
from clusterd.model.cib import Cib
from clusterd.model.configuration import Configuration


def read_cib(text: bytes, *, file: str = "cib.xml") -> Cib:
    """Return the CIB in `text` without its warnings. Raises CibError."""
    return read(text, file=file).cib


def to_configuration(cib: Cib) -> Configuration:
    """Convert the CIB without the adaptations to a live cluster."""
    return _validated(_convert(cib, ImportReport()), ()).configuration
