"""The current agent runs the PostgreSQL database that a release has set up."""

import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from clusterd.model.format_changes import REPLICATION_RECORD_FORMAT
from scripts.lab.waiting import wait_until
from tests.compat.one_node import TIMEOUT, booted, current
from tests.compat.release import LATEST, each_release, released_programs

pytestmark = [pytest.mark.lab, pytest.mark.light, pytest.mark.variation]

CONFIGURATION = """\
resources:
  postgres:
    agent: clusterd:PostgreSQL
    params:
      members: n1
      source: n1
      password: "secret:replication"
      write_alone: "true"
      datadir: {data}
clones:
  db: {{resource: postgres, promotable: true}}
"""
SETTINGS = "unix_socket_directories = '/run'\ndynamic_shared_memory_type = mmap\n"
AS_OWNER = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups")
IS_WRITABLE = (
    "SELECT NOT pg_is_in_recovery()"
    " AND current_setting('synchronous_standby_names') = ''"
)
ADD_ROW = (
    "CREATE TABLE IF NOT EXISTS t ();"
    " INSERT INTO t DEFAULT VALUES; SELECT count(*) FROM t"
)
STOP = "resource stop db --yes --wait=2min"  # This frees its shared memory.


@pytest.fixture
def bindir(request):
    found = request.config.getoption("--postgresql")
    if found is None:
        pytest.skip("needs the package postgresql")
    return Path(found)


@pytest.fixture
def home(bindir):
    """Create a disk with an empty database; its owner cannot enter `tmp_path`."""
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        home.chmod(0o755)
        data = home / "postgresql"
        data.mkdir()
        shutil.chown(data, "postgres")
        initdb = [*AS_OWNER, bindir / "initdb", "--no-sync", data]
        subprocess.run(initdb, cwd="/", capture_output=True, check=True)
        with (data / "postgresql.conf").open("a") as file:
            file.write(SETTINGS)
        (home / "db.yaml").write_text(CONFIGURATION.format(data=data))
        yield home


def add_row(node, bindir):
    """Write once the server is promoted; return the row count and its system ID."""

    def sql(text):
        psql = (bindir / "psql", "-XAtq", "--host=/run", "--command", text)
        return node.run_host_program(*AS_OWNER, *psql).stdout.strip()

    wait_until(
        "a writable database",
        lambda: sql(IS_WRITABLE) == "t",
        timeout=TIMEOUT,
        interval=0.5,
        logs=[node.home / "daemon.log"],
    )
    return sql(ADD_ROW), node.ask("replication", resource="db")["data"].split()[0]


@each_release(first_format=REPLICATION_RECORD_FORMAT, earlier=pytest.mark.long)
def test_each_version_promotes_the_database_and_writes_to_it(release, home, bindir):
    programs = released_programs(release)
    with booted(programs, home) as node:
        node.init()
        node.ctl("secret set replication", stdin="not-a-real-password")
        node.ctl("config apply db.yaml --yes")
        rows, system = add_row(node, bindir)
        assert rows == "1"

    with current(home) as node:
        assert add_row(node, bindir) == ("2", system)
        if release is not LATEST:  # Only the latest release must start again.
            node.ctl(STOP)
            return

    with booted(programs, home) as node:
        assert add_row(node, bindir) == ("3", system)
        node.ctl(STOP)
