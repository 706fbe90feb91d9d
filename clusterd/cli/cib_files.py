"""Read a CIB file, plain or compressed with bzip2 or gzip, within the size limit."""

import bz2
import errno
import gzip
import sys
import zlib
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
    if len(data) <= SIZE_MAX:
        data = _decompress(data)
    if len(data) > SIZE_MAX:
        raise OSError(errno.EFBIG, _TOO_LARGE)
    return data


def _decompress(data: bytes) -> bytes:
    """Expand at most one byte more than the limit; return other data unchanged."""
    is_gzip = data.startswith(b"\x1f\x8b")
    if not is_gzip and not data.startswith(b"BZh"):
        return data
    source = BytesIO(data)
    try:
        with gzip.open(source) if is_gzip else bz2.open(source) as file:
            return file.read(SIZE_MAX + 1)
    except (OSError, EOFError, zlib.error):
        text = f"the {'gzip' if is_gzip else 'bzip2'} data is damaged or truncated"
        raise OSError(errno.EINVAL, text) from None
