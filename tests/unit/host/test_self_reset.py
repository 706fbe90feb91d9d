"""The permit and the saved reason of a reset. Nothing here calls reboot(2)."""

import json
import threading

import pytest

from clusterd.host.self_reset import read_reset_reason, reset_host, set_reset_permit


@pytest.fixture
def permitted(tmp_path):
    socket, file = tmp_path / "guard.sock", tmp_path / "reset.json"
    set_reset_permit(socket, file)
    return socket, file


def test_no_reset_after_the_permit_was_withdrawn(permitted):
    socket, _ = permitted
    set_reset_permit(socket, None)

    with pytest.raises(FileNotFoundError):
        reset_host(socket, ["db"], lambda: pytest.fail("the host was reset"))


def test_reason_is_saved_first_and_counts_only_in_a_later_boot(permitted):
    socket, file = permitted
    saved = {}

    reset_host(
        socket,
        ["db"],
        lambda: saved.update(json.loads(file.read_bytes())),
        timeout=60.0,
    )

    assert read_reset_reason(file) is None
    file.write_text(json.dumps({**saved, "boot": "earlier"}))
    assert read_reset_reason(file).resources == ["db"]


def test_hanging_disk_does_not_prevent_the_reset(permitted):
    was_reset, has_written = threading.Event(), threading.Event()

    def write(*_):
        if was_reset.wait(60.0):
            has_written.set()

    reset_host(permitted[0], ["db"], was_reset.set, write=write)

    assert has_written.wait(60.0)


def test_refused_reset_leaves_no_reason(permitted):
    socket, file = permitted

    def refuse():
        raise PermissionError

    with pytest.raises(PermissionError):
        reset_host(socket, ["db"], refuse, timeout=60.0)

    assert not file.exists()
