"""Read a CIB file, plain or compressed with bzip2, within the size limit."""

import bz2
import errno
import sys
from io import BytesIO
from pathlib import Path

from clusterd.config.cib.document import SIZE_MAX

_TOO_LARGE = f"file is larger than {SIZE_MAX} bytes"


def read_cib_file(path: str) -> bytes:
    """Return the XML in a file (- is stdin). Raises OSError.

    Pacemaker saves its scheduler inputs (`pe-input-N.bz2`) compressed.
    """
    if path == "-":
        data = sys.stdin.buffer.read(SIZE_MAX + 1)
    elif Path(path).stat().st_size > SIZE_MAX:
        raise OSError(errno.EFBIG, _TOO_LARGE)
    else:
        with Path(path).open("rb") as file:  # A pipe or device has no size.
            data = file.read(SIZE_MAX + 1)
    if len(data) <= SIZE_MAX and data.startswith(b"BZh"):
        data = _decompress(data)
    if len(data) > SIZE_MAX:
        raise OSError(errno.EFBIG, _TOO_LARGE)
    return data


def _decompress(data: bytes) -> bytes:
    try:
        with bz2.open(BytesIO(data)) as file:
            return file.read(SIZE_MAX + 1)
    except (OSError, EOFError):
        raise OSError(errno.EINVAL, "the bzip2 data is damaged or truncated") from None
