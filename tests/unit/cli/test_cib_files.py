"""Reading plain, compressed and oversized CIB files."""

import bz2
import gzip
from collections.abc import Callable
from pathlib import Path

import pytest

from clusterd.cli.cib_files import read_cib_file
from clusterd.cli.scenario import read_cib_scenario
from clusterd.config.cib.document import SIZE_MAX
from tests.unit.config.cib.texts import text_of

Compress = Callable[[bytes], bytes]
FORMATS = pytest.mark.parametrize(
    "compress", [bz2.compress, gzip.compress], ids=["bzip2", "gzip"]
)


@FORMATS
def test_compressed_cib_is_read_whatever_its_name(
    compress: Compress, tmp_path: Path
) -> None:
    file = tmp_path / "pe-input-1"
    file.write_bytes(compress(text_of(nodes='<node id="1" uname="n1"/>')))

    assert read_cib_scenario(str(file), None, 0.0).cib.nodes[0].name == "n1"


@FORMATS
def test_truncated_archive_is_refused(compress: Compress, tmp_path: Path) -> None:
    file = tmp_path / "cib.bz2"
    file.write_bytes(compress(text_of())[:-9])

    with pytest.raises(OSError, match="damaged or truncated"):
        read_cib_file(str(file))


def test_corrupt_gzip_stream_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "cib.gz"
    file.write_bytes(gzip.compress(text_of())[:10] + b"\xff" * 50)

    with pytest.raises(OSError, match="gzip data is damaged"):
        read_cib_file(str(file))


def test_huge_file_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "huge"
    with file.open("wb") as sparse:
        sparse.truncate(1 << 40)

    with pytest.raises(OSError, match="larger than"):
        read_cib_file(str(file))


@pytest.mark.long
@FORMATS
def test_archive_that_expands_beyond_the_limit_is_refused(
    compress: Compress, tmp_path: Path
) -> None:
    file = tmp_path / "cib.bz2"
    file.write_bytes(compress(bytes(SIZE_MAX >> 7)) * 20_000)

    with pytest.raises(OSError, match="larger than"):
        read_cib_file(str(file))
