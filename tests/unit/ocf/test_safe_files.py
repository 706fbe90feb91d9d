"""Agents do not follow a service account's links as root."""

import os
import tempfile
from pathlib import Path

import pytest

from clusterd.builtin_agents.container.engine import prepare_volume
from clusterd.builtin_agents.galera.data_directory import DataDirectory
from clusterd.builtin_agents.rabbitmq.node import RabbitNode
from clusterd.ocf import safe_files
from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.launch import _open_log, make_folder, write_secret
from clusterd.ocf.process import read_text, remove
from clusterd.ocf.safe_files import UnsafePathError
from clusterd.ocf.service import _log_tail

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="chown needs root")

ACCOUNT = 65534
STATE = "uuid: 1\nseqno: 5\nsafe_to_bootstrap: 0\n"


def give(path: Path) -> Path:
    os.lchown(path, ACCOUNT, ACCOUNT)
    return path


def plant(link: Path, target: Path) -> Path:
    link.symlink_to(target)
    return give(link)


@pytest.fixture
def service(tmp_path):
    """Return a directory of the service account."""
    (tmp_path / "service").mkdir()
    return give(tmp_path / "service")


@pytest.fixture
def protected(tmp_path):
    """Yield a file of root, and check that it and its directory stay untouched."""
    file = tmp_path / "root/file"
    file.parent.mkdir()
    file.write_text("root only")
    yield file
    assert list(file.parent.iterdir()) == [file]
    assert (file.read_text(), file.stat().st_uid) == ("root only", 0)
    assert file.parent.stat().st_uid == 0


def test_cookie_is_not_written_through_links(service, protected):
    for suffix in ("", ".new", f".{os.getpid()}"):
        plant(service / f"cookie{suffix}", protected)

    write_secret(f"{service}/cookie", "text", str(ACCOUNT))

    found = (service / "cookie").lstat()
    assert (found.st_uid, found.st_mode) == (ACCOUNT, 0o100400)


def test_galera_state_is_not_written_through_links(service, protected):
    state = service / "grastate.dat"
    state.write_text(STATE)
    give(state)
    for suffix in ("new", os.getpid()):
        plant(service / f"grastate.dat.{suffix}", protected)

    DataDirectory(str(service)).allow_bootstrap()

    assert "safe_to_bootstrap: 1" in state.read_text()
    assert state.lstat().st_uid == ACCOUNT


def test_linked_galera_state_is_an_error_not_an_empty_node(service, protected):
    plant(service / "grastate.dat", protected)

    with pytest.raises(UnsafePathError):
        DataDirectory(str(service)).describe(str)


@pytest.mark.parametrize("kind", ["symlink", "link of root", "hard link", "fifo"])
def test_log_and_pid_files_cannot_be_redirected(service, protected, kind):
    log = service / "log"
    if kind == "symlink":
        plant(log, protected)
    elif kind == "link of root":
        log.symlink_to(protected)
    elif kind == "hard link":
        log.hardlink_to(protected)
    else:
        os.mkfifo(log)

    assert read_text(str(log)) == _log_tail(str(log)) == ""
    with pytest.raises(OSError, match=r"unsafe path|No such device"):
        _open_log(str(log), "name")
    with pytest.raises(OSError, match=r"unsafe path|No such device"):
        safe_files.open_file(str(log), os.O_WRONLY | os.O_TRUNC)


def test_dangling_link_creates_nothing(service, protected):
    log = plant(service / "log", protected.with_name("new"))

    with pytest.raises(UnsafePathError):
        _open_log(str(log), "name")


@pytest.mark.parametrize(
    "action",
    [
        lambda parent: write_file(f"{parent}/file", "text"),
        lambda parent: write_secret(f"{parent}/file", "text", str(ACCOUNT)),
        lambda parent: remove(f"{parent}/file"),
        lambda parent: make_folder(f"{parent}/a/b", str(ACCOUNT)),
        lambda parent: make_folder(parent, str(ACCOUNT)),
        lambda parent: _open_log(f"{parent}/new", "name"),
        lambda parent: safe_files.rename_entry(f"{parent}/file", "other"),
        lambda parent: prepare_volume(f"{parent}/new:/data:mkdir"),
        lambda parent: prepare_volume(f"{parent}:/data"),
    ],
    ids=range(9),
)
def test_symlinked_parent_is_refused(service, protected, action):
    parent = plant(service / "parent", protected.parent)

    with pytest.raises(UnsafePathError, match="can change symlink `parent`"):
        action(str(parent))


def test_links_of_root_and_links_within_the_account_are_followed(service, tmp_path):
    (tmp_path / "disk").mkdir()
    plant(service / "data", give(tmp_path / "disk"))
    (tmp_path / "alias").symlink_to("service")
    before = len(list(Path("/proc/self/fd").iterdir()))

    make_folder(f"{tmp_path}/alias/data/a/b", str(ACCOUNT))
    write_file(f"{tmp_path}/alias/data/a/b/file", "text")

    assert read_text(f"{tmp_path}/alias/data/a/b/file") == "text"
    assert (tmp_path / "disk/a/b").stat().st_uid == ACCOUNT
    assert len(list(Path("/proc/self/fd").iterdir())) == before


def test_rabbitmq_tools_run_as_the_service_account():
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        tool = Path(folder, "rabbitmqctl")
        tool.write_text("#!/bin/sh\nid -u\n")
        tool.chmod(0o755)
        call = Call("monitor", {})
        node = RabbitNode(call, "n1", datadir=folder, programs=folder, user="nobody")

        assert node.ctl("status").output == f"{ACCOUNT}\n"


def test_symlink_loop_is_an_error(tmp_path):
    (tmp_path / "loop").symlink_to("loop")

    with pytest.raises(OSError, match="Too many levels"):
        safe_files.check_path(f"{tmp_path}/loop")
