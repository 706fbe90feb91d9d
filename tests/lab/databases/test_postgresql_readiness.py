"""`config apply` of `clusterd:PostgreSQL` beside a server that is already in use."""

import json

import pytest

from tests.lab.databases.faults import sql
from tests.lab.databases.kinds import KINDS
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.site import empty_site
from tests.lab.howto.debian_cluster import form_cluster
from tests.lab.howto.page import shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.long,
    pytest.mark.usefixtures("systemd"),
]

REMOVE_DEBIAN_CLUSTER = "systemctl stop postgresql@15-main; rm -r /etc/postgresql/15"
SUSE_PACKAGE = "install -d -o postgres -g postgres -m 750 /var/lib/pgsql"
"""SUSE's package creates no data directory; the service does at its first start."""
FIRST_START = """
PATH=$PATH:/usr/lib/postgresql/15/bin
runuser -u postgres -- initdb -A peer --auth-host=scram-sha-256 /var/lib/pgsql/data
runuser -u postgres -- pg_ctl -D /var/lib/pgsql/data -l /var/lib/pgsql/log -w start
"""
CONFIGURE = """
echo secret | clusterctl secret set replication
cat >db.yaml <<END
resources:
  postgres:
    agent: clusterd:PostgreSQL
    params: {members: n1 n2 n3, source: n1, password: "secret:replication"}
clones:
  db: {resource: postgres, promotable: true}
END
"""


def warnings(host, option):
    script = f"clusterctl config apply db.yaml {option} -o json || true"
    response = json.loads(shell(host, script))
    assert response["ok"]
    return [e["message"] for e in response["diagnostics"] if e["code"] == "C181"]


def test_member_without_a_data_directory_is_named_while_the_source_runs(tmp_path):
    with empty_site(tmp_path, KINDS["postgresql"], Clusterd()) as site:
        n1, n2, n3 = site.hosts.rack.hosts
        form_cluster(site.hosts)
        site.hosts.on_all(REMOVE_DEBIAN_CLUSTER)
        site.hosts.on_all(SUSE_PACKAGE, ("n1", "n2"))
        shell(n1, FIRST_START + CONFIGURE)
        sql(n1, "CREATE TABLE kept AS SELECT 42")
        started = sql(n1, "SELECT pg_postmaster_start_time()")

        (warning,) = warnings(n1, "--dry-run")

        assert "`postgres` cannot start on n3: no PostgreSQL data directory" in warning
        assert sql(n1, "SELECT pg_postmaster_start_time()") == started

        shell(n3, SUSE_PACKAGE)
        assert warnings(n1, "--yes") == []
        site._wait("two replicas", lambda: site.manager.is_ready(n1), interval=2.5)

        assert [sql(each, "TABLE kept") for each in (n1, n2, n3)] == ["42"] * 3
        table = shell(n2, "clusterctl resource show db").partition("\n\n")[2]
        assert "TIMELINE" in table
        assert "PIDS" not in table
        assert "PIDS" in shell(n2, "clusterctl resource show db -o wide")
