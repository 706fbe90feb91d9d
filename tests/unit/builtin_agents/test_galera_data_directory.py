"""A state transfer overwrites nothing that an operator has put into the directory."""

import os
import time

import pytest

from clusterd.builtin_agents.galera.data_directory import DataDirectory
from clusterd.builtin_agents.galera.election import EMPTY, PARTIAL


def write(path):
    """Write a file as a restore does, with its old modification time."""
    time.sleep(0.02)  # File times have the resolution of a timer tick.
    path.parent.mkdir(exist_ok=True)
    path.write_text("rows")
    os.utime(path, (1, 1))


@pytest.fixture
def data(tmp_path):
    """Return the remains of an interrupted transfer."""
    made = DataDirectory(str(tmp_path))
    made.begin_join(EMPTY)
    for name in ("ibdata1", "mysql/db.MAD", "shop/t.ibd"):
        write(tmp_path / name)
    made.accept_changes()
    return made


def recovery(folder):
    def recover():
        write(folder / "ibdata1")
        return "[ERROR] incomplete"

    return recover


def test_remains_may_be_overwritten_also_after_a_recovery(data, tmp_path):
    for _ in range(2):
        assert data.describe(recovery(tmp_path)) == PARTIAL
        assert data.overwrite_refusal() == ""


@pytest.mark.parametrize("name", ["shop/t.ibd", "other/u.MYD", "dump"])
def test_file_that_is_put_over_the_remains_is_kept(data, tmp_path, name):
    write(tmp_path / name)

    for _ in range(2):
        assert data.describe(recovery(tmp_path)) == PARTIAL
        assert "would overwrite them" in data.overwrite_refusal()


def test_last_writes_before_a_power_failure_belong_to_the_transfer(data, tmp_path):
    data.accept_changes(ahead=60)
    write(tmp_path / "shop/u.ibd")

    assert data.overwrite_refusal() == ""


def test_deleting_the_record_of_the_transfer_changes_the_stamp(data):
    before = data.stamp

    data.end_join()

    assert data.stamp != before


def test_archive_in_a_directory_without_databases_is_kept(tmp_path):
    data = DataDirectory(str(tmp_path))
    write(tmp_path / "debian-10.11.flag")
    assert data.overwrite_refusal() == ""

    write(tmp_path / "shop.sql.gz")

    assert f"may delete {tmp_path}/shop.sql.gz" in data.overwrite_refusal()
