"""The watchdog device, with a FIFO in its place."""

import os
from pathlib import Path

import pytest

from clusterd.host.watchdog import Watchdog


def test_open_feed_and_disarm_write_the_expected_bytes(tmp_path: Path) -> None:
    pipe = tmp_path / "watchdog"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)

    dog = Watchdog(pipe, 5)
    dog.feed()
    dog.disarm()
    heard = os.read(reader, 100)
    os.close(reader)

    assert dog.timeout == 5
    assert heard == b"\0\0V"


def test_device_that_is_not_a_watchdog_is_rejected() -> None:
    with pytest.raises(OSError, match="ioctl"):
        Watchdog(Path("/dev/null"), 5)


def test_missing_device_raises(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        Watchdog(tmp_path / "watchdog", 5)
