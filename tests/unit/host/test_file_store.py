"""Managed files on a node's disk."""

import os
import stat
from dataclasses import replace

import pytest

from clusterd.host.storage.file_store import FileStore
from clusterd.model.managed_file import ManagedFile
from clusterd.state.local.file_reports import FileState
from tests.unit.state.log import file_version


class Node:
    """Creates a new store for each step, like a daemon that restarts."""

    def __init__(self, root):
        self.root, self.path = root, root / "etc/app.ini"
        self.revision = 0
        self.file = None
        (root / "data").mkdir()

    def store(self):
        data = self.root / "data"
        store = FileStore(data / "files.json", [self.root / "ocf"], [data])
        store.load()
        return store

    def sync(self, *files):
        store = self.store()
        contents = {e.name: e.current.content for e in store.outdated(files)}
        return store.write(files, contents, self.revision)

    def install(self, content, name=None, **more):
        self.revision += 1
        self.file = ManagedFile(
            name=name or str(self.path),
            revision=self.revision,
            current=file_version(content, **more),
        )
        return self.sync(self.file).get(self.file.name, "")

    def put(self, content):
        self.path.parent.mkdir(exist_ok=True)
        self.path.write_bytes(content)

    def contents(self):
        return sorted(each.read_bytes() for each in self.path.parent.iterdir())


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path)


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def test_new_version_replaces_the_file_and_not_what_a_reader_has_open(node):
    node.install(b"one", mode=0o640)
    with node.path.open("rb") as reader:
        node.install(b"two", mode=0o600)
        assert reader.read() == b"one"

    assert (node.contents(), mode(node.path)) == ([b"two"], 0o600)
    assert mode(node.path.parent) == 0o755
    assert (node.sync(), node.contents()) == ({}, [])


def test_saved_copies_are_as_private_as_the_file(node):
    node.put(b"local")
    node.path.chmod(0o644)
    node.install(b"one", mode=0o644)
    node.put(b"edited")

    node.install(b"two", mode=0o600)
    assert [mode(each) for each in node.path.parent.iterdir()] == [0o600] * 3

    node.sync()
    assert (node.path.read_bytes(), mode(node.path)) == (b"local", 0o600)


@pytest.mark.parametrize(("last", "expected"), [(0o600, 0o600), (0o644, 0o644)])
def test_local_file_returns_no_more_readable_than_the_file_on_disk(
    node, last, expected
):
    node.put(b"local")
    node.path.chmod(0o644)
    node.install(b"one", mode=0o640)
    node.path.chmod(last)

    node.sync()

    assert mode(node.path) == expected


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_saved_file_is_closed_to_a_group_that_was_removed(node):
    node.put(b"local")
    node.path.chmod(0o640)
    os.chown(node.path, 0, 4321)

    node.install(b"one", mode=0o640, group="daemon")
    (saved,) = node.path.parent.glob(".*")
    assert mode(saved) == 0o600

    node.sync()
    assert (mode(node.path), node.path.group()) == (0o640, "daemon")


def test_description_names_a_private_file_that_was_replaced(node):
    node.put(b"local")
    node.path.chmod(0o640)
    assert node.store().describe(str(node.path)).access.mode == 0o640

    node.install(b"one", mode=0o644)

    assert ".app.ini.local-" in node.store().describe(str(node.path)).private_original


@pytest.mark.parametrize("local", [b"local", b"one"])
def test_local_file_returns_with_its_mode_after_the_removal(node, local):
    node.put(local)
    node.path.chmod(0o604)
    node.install(b"one", mode=0o604)
    node.install(b"two")

    node.sync()

    assert (node.contents(), node.path.read_bytes()) == ([local], local)
    assert mode(node.path) == 0o604


def test_local_edit_is_reported_survives_a_restart_and_is_saved_by_a_change(node):
    node.install(b"one")
    node.put(b"edit")

    node.sync(node.file)
    assert node.store().inspect(node.file).state is FileState.EDITED
    node.install(b"one")
    assert node.store().inspect(node.file).state is FileState.CURRENT
    node.put(b"second edit")
    node.sync()

    assert (node.contents(), node.path.exists()) == ([b"edit", b"second edit"], False)


def test_changed_mode_is_reported_and_a_deleted_file_is_written_again(node):
    node.install(b"one")
    node.path.chmod(0o666)
    assert "mode 0666" in node.store().inspect(node.file).detail
    node.path.unlink()
    assert node.store().inspect(node.file).state is FileState.MISSING

    node.sync(node.file)

    assert node.contents() == [b"one"]


def test_damaged_or_forgotten_index_loses_no_file(node):
    node.install(b"one")
    (node.root / "data/files.json").write_text("[")
    node.install(b"two")
    node.store().forget()

    node.sync()

    assert node.contents() == [b"one", b"two"]


@pytest.mark.parametrize(
    ("prepare", "error"),
    [
        (lambda path: path.symlink_to("other"), "is a symbolic link to other"),
        (lambda path: path.mkdir(), "is not a regular file"),
        (os.mkfifo, "is not a regular file"),
    ],
)
def test_anything_but_a_regular_file_is_left_alone(node, prepare, error):
    node.path.parent.mkdir()
    prepare(node.path)
    before = node.path.lstat()

    assert error in node.install(b"one")
    assert (node.path.lstat().st_ino, len([*node.path.parent.iterdir()])) == (
        before.st_ino,
        1,
    )


def test_linked_directory_is_followed_unless_it_is_reserved(node):
    (node.root / "etc").symlink_to(node.root / "data/../real")
    (node.root / "state").symlink_to("data")

    assert node.install(b"one") == ""
    assert (node.root / "real/app.ini").read_bytes() == b"one"
    assert "is reserved" in node.install(b"x", str(node.root / "state/node.json"))


@pytest.mark.skipif(os.geteuid() != 0, reason="changing an owner needs root")
def test_directory_link_of_another_user_is_refused(node):
    (node.root / "real").mkdir()
    (node.root / "etc").symlink_to("real")
    os.lchown(node.root / "etc", 1, 1)

    assert "does not belong to root" in node.install(b"one")
    assert node.contents() == []


def test_unknown_owner_or_wrong_content_keeps_the_old_version(node):
    node.install(b"one")

    assert node.install(b"two", owner="no-such") == "there is no user no-such"
    damaged = replace(node.file, current=replace(file_version(b"two"), content=b"tw"))
    assert "digest" in node.sync(damaged)[damaged.name]
    assert node.contents() == [b"one"]


def test_agents_go_to_the_search_path_and_can_be_compared(node):
    node.install(b"#!/bin/sh", "fence:fence_x", mode=0o755)

    assert mode(node.root / "ocf/fence/fence_x") == 0o755
    assert node.store().digests(["fence:fence_x", "ocf:a:B", str(node.root)]) == {
        "fence:fence_x": node.file.current.digest,
        "ocf:a:B": "",
    }
