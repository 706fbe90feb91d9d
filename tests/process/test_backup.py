"""Back up a real daemon and restore the backup into another one."""

import json

import pytest

from clusterd.api.protocol import Exit
from clusterd.state.configuration import VERSIONS_KEPT
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process

SITE = "resources:\n  job: {agent: 'test:Flag'}\n"
AGENT = """\
case "$1" in
meta-data) echo '<resource-agent name="Flag"><version>1</version><parameters/>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s"/></actions></resource-agent>';;
start) touch "$0.running";;
stop) rm -f "$0.running";;
monitor) [ -e "$0.running" ] || exit 7;;
esac"""
"""Its state is beside the agent, because the daemons share this machine's /run."""


def _back_up(daemon):
    """Make a backup and return the arguments that name it."""
    passphrase = daemon.directory / "passphrase"
    passphrase.write_text("correct horse\n")
    words = (str(daemon.directory / "demo.backup"), f"--passphrase-file={passphrase}")
    daemon.must("cluster", "backup", *words)
    return words


def _form(daemons, names):
    first, *others = daemons
    for daemon, name in zip(daemons, names, strict=True):
        daemon.name = name
    first.bootstrap()
    for each in others:
        assert each.join(first.token()).returncode == 0
        first.must("wait", each.name, "--for=online")


def _versions(daemon: LocalDaemon):
    return json.loads(daemon.must("config", "log", "-o", "json").stdout)


def test_restored_resource_starts_only_after_the_old_daemon_is_gone():
    with machines("n1", "new") as (old, new):
        old.bootstrap()
        _form([new], ["n1"])
        (old.directory / "secrets").mkdir(exist_ok=True)
        (old.directory / "secrets/ipmi").touch(0o600)
        (old.directory / "secrets/ipmi").write_text("swordfish")
        source = old.directory / "Flag"
        source.write_text(f"#!/bin/sh\n{AGENT}\n")
        old.must("agent", "install", str(source), "--name=test:Flag", "--no-lint")
        assert old.apply(SITE).returncode == 0

        restored = new.must("cluster", "restore", *_back_up(old), "--wait")

        assert "1 resource, 1 agent, 1 secret" in restored.stdout
        refused = new.ctl("cluster", "confirm-restore", "--yes")
        assert refused.returncode == Exit.NOT_SAFE
        assert f"{old.address}: the old cluster responds" in refused.stderr
        assert new.resource("job")["nodes"] == []
        assert (new.directory / "secrets/ipmi").read_text() == "swordfish"
        assert "swordfish" not in old.log + new.log
        old.end()
        new.must("cluster", "confirm-restore", "--yes", "--wait")
        assert new.resource("job")["nodes"] == ["n1"]


@pytest.mark.long
def test_large_backup_reaches_all_nodes_and_survives_a_restart():
    with machines("n1", "a", "b", "c") as (old, *new):
        old.bootstrap()
        _form(new, ["n1", "n2", "n3"])
        for number in range(VERSIONS_KEPT):
            comments = f"# {number:0998}\n" * 1000
            assert old.apply(f"resources: {{}}\n{comments}").returncode == 0
        source, target = old.directory / "shop.ini", old.directory / "etc/shop.ini"
        source.write_text("workers = 4\n")
        old.must("file", "install", str(source), str(target), "--mode=640")
        words, versions = _back_up(old), _versions(old)
        old.end()
        target.unlink()

        new[1].must("cluster", "restore", *words)

        new[2].stop()
        new[2].start()
        for each in new:
            each.wait("the versions", lambda e=each: _versions(e) == versions)
        assert new[2].ctl("maintenance", "off").returncode == Exit.NOT_SAFE
        new[2].wait("the file", target.exists)
        assert target.read_text() == source.read_text()
        assert target.stat().st_mode & 0o777 == 0o640
