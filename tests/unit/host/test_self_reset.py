"""The permit and the saved reason of a reset. Nothing here calls reboot(2)."""

import json
import threading
from pathlib import Path

import pytest

from clusterd.host.self_reset import (
    ExpectedReset,
    read_reset_reasons,
    reset_host,
    save_reset_reasons,
    set_reset_permit,
)
from scripts.lab.waiting import wait_until

BOOT = Path("/proc/sys/kernel/random/boot_id").read_bytes().strip()


@pytest.fixture
def permitted(tmp_path):
    socket, file = tmp_path / "guard.sock", tmp_path / "reset.json"
    set_reset_permit(socket, file)
    return socket, file


def test_no_reset_after_the_permit_was_withdrawn(permitted):
    socket, _ = permitted
    set_reset_permit(socket, None)

    with pytest.raises(FileNotFoundError):
        reset_host(socket, ["db"], {}, lambda: pytest.fail("the host was reset"))


def reboot(file):
    file.write_bytes(file.read_bytes().replace(BOOT, b"0" * len(BOOT)))


def test_reason_is_saved_first_and_counts_only_in_a_later_boot(permitted):
    socket, file = permitted
    saved = {}

    reset_host(
        socket,
        ["db"],
        {"db": "timed out"},
        lambda: saved.update(json.loads(file.read_bytes())),
        timeout=60.0,
    )

    assert saved["resources"] == ["db"]
    assert read_reset_reasons(file) == []
    reboot(file)
    (reason,) = read_reset_reasons(file)
    assert (reason.resources, reason.errors) == (["db"], {"db": "timed out"})


def test_unreported_reasons_of_any_length_fit_in_the_allocated_file(permitted):
    socket, file = permitted
    save_reset_reasons(file, ())
    allocated = file.stat()
    names = [f"{number:0200}" for number in range(99)]

    for _ in range(4):
        errors = dict.fromkeys(names, "\x01" * 9999)
        reset_host(socket, names, errors, lambda: reboot(file), timeout=60.0)

    assert len(read_reset_reasons(file)) == 3
    assert (file.stat().st_ino, file.stat().st_size) == (
        allocated.st_ino,
        allocated.st_size,
    )


def test_reason_of_a_watchdog_is_saved_and_withdrawn(permitted):
    socket, file = permitted
    save_reset_reasons(file, ())
    expected = ExpectedReset(socket)

    expected.save(["db"], {}, is_class_fence=True)
    wait_until("the reason", lambda: BOOT in file.read_bytes())
    assert json.loads(file.read_bytes())["is_class_fence"]
    expected.save([], {}, is_class_fence=False)

    wait_until("its removal", lambda: json.loads(file.read_bytes()) == {})


def test_hanging_disk_does_not_prevent_the_reset(permitted):
    was_reset, has_written = threading.Event(), threading.Event()

    def write(*_):
        if was_reset.wait(60.0):
            has_written.set()

    reset_host(permitted[0], ["db"], {}, was_reset.set, save=write)

    assert has_written.wait(60.0)


def test_refused_reset_leaves_no_reason(permitted):
    socket, file = permitted

    def refuse():
        raise PermissionError

    with pytest.raises(PermissionError):
        reset_host(socket, ["db"], {}, refuse, timeout=60.0)

    reboot(file)
    assert read_reset_reasons(file) == []
