"""The PostgreSQL agent keeps the paths that it has detected, whatever else changes."""

import getpass
import shutil
import sys

import pytest

from clusterd.builtin_agents.postgresql import installation
from clusterd.builtin_agents.postgresql.remembered import (
    choose_installation,
    keep_installation,
)
from clusterd.ocf.call import Call
from clusterd.ocf.faults import BadArguments, NotInstalled
from clusterd.ocf.replication import Record, store_record
from clusterd.ocf.testing.cluster import Cluster

PROGRAMS = ("postgres", "psql", "pg_controldata", "pg_rewind", "pg_basebackup")
OWN, OTHER = 7, 8


class Host:
    """Debian's layout below a directory, with the data behind a symlink."""

    def __init__(self, root):
        self.root, self.cluster = root, Cluster(root)
        self.environment = self.cluster.surroundings("n1") | {
            "HA_RSCTMP": str(root / "run"),
            "OCF_RESOURCE_INSTANCE": "postgres",
        }
        (root / "disk").mkdir()
        (root / "lib").symlink_to("disk")
        self.programs = self.install("bin")

    def install(self, name):
        (directory := self.root / name).mkdir()
        for each in PROGRAMS:
            (directory / each).symlink_to(shutil.which("false"))
        return str(directory)

    def data(self, name):
        return self.root / "disk" / name

    def config(self, name):
        return self.root / "etc/15" / name / "postgresql.conf"

    def configure(self, name, data):
        self.config(name).parent.mkdir(parents=True, exist_ok=True)
        self.config(name).write_text(f"data_directory = '{self.root}/lib/{data}'\n")

    def create(self, name, system):
        self.configure(name, name)
        (self.data(name) / "global").mkdir(parents=True)
        control = self.data(name) / "global/pg_control"
        control.write_bytes(system.to_bytes(8, sys.byteorder))
        (self.data(name) / "PG_VERSION").write_text("15\n")
        (self.data(name) / installation.MANAGED).touch()

    def start(self, datadir="", config="", bindir=""):
        call = Call("start", self.environment)
        return choose_installation(call, datadir, config, bindir, getpass.getuser())

    def monitor(self, files):
        keep_installation(Call("monitor", self.environment), files, "")


@pytest.fixture
def host(tmp_path, monkeypatch):
    made = Host(tmp_path)
    for name, value in made.environment.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(installation, "_DEBIAN", tmp_path / "etc")
    monkeypatch.setattr(installation, "_RPM_HOME", tmp_path / "pgsql")
    made.create("main", OWN)
    store_record(Record(primary="n1", data=f"{OWN} 1 1 0"))
    return made


@pytest.fixture
def first(host):
    """Return the paths of a first start, which a monitor has seen."""
    files = host.start(bindir=host.programs)
    host.monitor(files)
    return files


def test_paths_are_remembered_as_an_operator_writes_them(host, first):
    names = ("datadir", "config", "bindir")

    values = [host.cluster.remembered(f"memory-postgres-{e}-n1") for e in names]

    assert values == [f"{host.root}/lib/main", first.config, host.programs]
    assert host.start(*values) == first


@pytest.mark.parametrize("system", [OWN, OTHER], ids=["copy", "other"])
def test_second_database_is_not_used_even_if_the_first_is_gone(host, first, system):
    host.create("second", system)
    assert host.start() == first

    shutil.rmtree(host.data("main"))
    assert host.start() == first

    shutil.rmtree(host.config("main").parent)
    assert host.start()[:3] == first[:3]


def test_parameter_selects_other_data_with_its_own_configuration(host, first):
    host.create("second", OTHER)
    data, config = str(host.data("second")), str(host.config("second"))

    assert host.start(datadir=data, bindir=first.bindir)[:2] == (data, config)
    assert host.start(config=config, bindir=first.bindir)[:2] == (data, config)


def test_configuration_file_is_followed_only_if_the_data_has_moved(host, first):
    shutil.copytree(host.data("main"), host.data("new"))
    host.configure("main", "new")
    with pytest.raises(BadArguments, match=r"data was in .*main, but .* now names"):
        host.start()

    shutil.rmtree(host.data("main"))

    assert host.start(bindir=first.bindir).data == host.data("new")


def test_missing_programs_are_not_replaced_by_others(host, first):
    shutil.rmtree(first.bindir)

    with pytest.raises(NotInstalled, match="set parameter `bindir`"):
        host.start()
    assert host.start(bindir=host.install("new")).datadir == first.datadir


def test_node_that_remembers_nothing_finds_the_recorded_database(host):
    host.create("second", OTHER)
    assert host.start(bindir=host.programs).data == host.data("main")

    shutil.rmtree(host.data("main"))
    assert host.start(bindir=host.programs).data == host.data("main")

    shutil.rmtree(host.config("main").parent)
    with pytest.raises(BadArguments, match="another replicated database"):
        host.start(bindir=host.programs)
