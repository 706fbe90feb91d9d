"""Atomic file replacement and removal."""

from pathlib import Path

import pytest

from clusterd.host.files import write_atomically


def test_written_file_has_the_content_and_is_private_by_default(tmp_path: Path) -> None:
    path = tmp_path / "key"

    write_atomically(path, b"secret")

    assert path.read_bytes() == b"secret"
    assert path.stat().st_mode & 0o777 == 0o600


def test_replacement_leaves_no_temporary_file(tmp_path: Path) -> None:
    path = tmp_path / "state"
    write_atomically(path, b"old and longer", mode=0o644)

    write_atomically(path, b"new", mode=0o644)

    assert path.read_bytes() == b"new"
    assert [each.name for each in tmp_path.iterdir()] == ["state"]


def test_failed_rename_leaves_no_temporary_file(tmp_path: Path) -> None:
    path = tmp_path / "state"
    path.mkdir()

    with pytest.raises(OSError, match="directory"):
        write_atomically(path, b"new")

    assert [each.name for each in tmp_path.iterdir()] == ["state"]
