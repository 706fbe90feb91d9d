"""Every `--dry-run` changes nothing, and fails where the real command fails."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.cli.backup_file import encrypt_backup
from clusterd.cli.click_types import walk_commands
from clusterd.cli.main import clusterctl
from clusterd.host.clock import wall_time
from clusterd.model.status import Operation
from clusterd.model.user import Role
from clusterd.net import tls
from clusterd.net.certificate_files import save_ca, save_credentials
from clusterd.state.backup import Backup, saved_part
from clusterd.state.command import Intend
from clusterd.state.enrolment import token_id
from clusterd.state.local.file_reports import FileReport, FileState
from clusterd.state.replicated import Replicated
from clusterd.wire.backup import BACKUPS
from tests.fakes.backend import CONFIGURATION
from tests.fakes.console import console
from tests.fakes.installations import NEW

pytestmark = pytest.mark.variation_except_first

AGENT = "#!/bin/sh\n[ $1 = meta-data ] || touch $0.ran\n"
LB = "lb create web --address 192.0.2.10 --port 80 --member 192.0.2.21:80"
LISTENER = "lb listener add web alt --port 81 --member 192.0.2.21:81"
GROUP = "resource create a clusterd:Dummy; resource create b clusterd:Dummy"
FILE = "file install @one /etc/app.ini"
INSTALL = "agent install @one --name site:A --no-lint"
DEVICE = "resource create ipmi fence:fence_apc"
TICKET = "constraint set ticket ticket=payroll vip"
RESTORE = "cluster restore @backup --passphrase-file @passphrase --replace"
PROMOTABLE = "resource create db clusterd:Stateful; clone create db promotable=true"
SCRIPTS = f"""
move vip
standby n2
standby n2; online n2
maintenance on
cleanup vip
config apply @site.yaml
config draft new d; property set no-quorum-policy=freeze; config draft commit
config draft new d; config draft drop
config draft new d
config draft new d; config draft use
property set no-quorum-policy=freeze; config rollback 1
config set resources/vip/params/ip=203.0.113.11
config unset resources/vip/meta
!backup; {RESTORE} -y; cluster confirm-restore
cluster stop -y; cluster destroy
cluster hand-over n2
!no_cluster; cluster init
!no_cluster; cluster join good-token
!old_ca; cluster key extend --data @data
cluster key rotate
cluster leave
!no_quorum; cluster recover
cluster rename spare
!backup; {RESTORE}
cluster stop -y; cluster start
cluster stop
cluster timing slow
cluster token
cluster token; cluster token --revoke TOKEN
!new_build; cluster upgrade apply --pause 0s
!old_format; cluster upgrade finalize
node address n1=192.0.2.77
node attr set n1 rack a4
node attr set n1 rack a4; node attr unset n1 rack
!lost_node; node confirm-off n3
quorum vote n3 off; node convert n3 --override placement
{DEVICE}; node fence n3
node label n1 rack=a4
node link add n1 192.0.2.77
node link add n1 192.0.2.77; node link remove n1 192.0.2.77
standby n2; node online n2
!new_build; node reload
!lost_node; node confirm-off n3 -y; node remove n3
node standby n2
node utilization n1 cpu=4
quorum vote n3 off
resource ban vip n2
resource cleanup vip
resource create a clusterd:Dummy
!agent; resource create a site:A; resource debug a monitor
resource delete vip
{PROMOTABLE}; resource demote db-clone
resource unmanage vip; resource manage vip
resource move vip
resource pin vip n2
{PROMOTABLE}; resource demote db-clone; resource promote db-clone
!reloadable; resource restart vip; resource reload vip
resource rename vip address
resource restart vip
resource stop vip; resource start vip
resource stop vip
resource trace vip on
resource ban vip n2; resource unban vip
resource unmanage vip
resource pin vip n2; resource unpin vip
resource update vip ip=203.0.113.11
resource utilization vip cpu=1
{GROUP}; group create g a; group add g b
{GROUP}; group create g a b
{GROUP}; group create g a b; group delete g
{GROUP}; group create g a b; group remove g b
{GROUP}; group create g a b; group update g --meta stickiness=5
{GROUP}; clone create a
{GROUP}; clone create a; clone delete a-clone
{GROUP}; clone create a; clone update a-clone --meta stickiness=5
bundle create b localhost/httpd
bundle create b localhost/httpd; bundle delete b
bundle create b localhost/httpd; bundle update b replicas=2
tag add t vip
tag add t vip; tag delete t
tag add t vip haproxy-clone; tag remove t vip
{GROUP}; constraint colocate a with b
constraint location vip prefers n2; constraint delete location-vip-n2
constraint location vip prefers n2
{GROUP}; constraint order a then b
{GROUP}; constraint separate a b
{TICKET}
!secret; secret delete db
secret set db
{TICKET}; ticket grant payroll
{TICKET}; ticket grant payroll; ticket revoke payroll
{TICKET}; ticket grant payroll; ticket standby payroll
property set no-quorum-policy=freeze
property set no-quorum-policy=freeze; property unset no-quorum-policy
{LB}
{LB}; lb drain web 192.0.2.21
{LB}; lb drain web 192.0.2.21; lb enable web 192.0.2.21
{LB}; {LISTENER}
{LB}; {LISTENER}; lb listener remove web alt
{LB}; lb member add web 192.0.2.22:80
{LB}; lb member remove web 192.0.2.21
{LB}; lb member set web 192.0.2.21 weight=3
{LB}; lb remove web
{LB}; lb set web drain-timeout=1m
{DEVICE}; fencing level add n1 ipmi
{DEVICE}; fencing level add n1 ipmi; fencing level delete n1
{INSTALL}
{INSTALL}; agent remove site:A
{INSTALL}; agent install @two --name site:A --no-lint; agent rollback site:A
{FILE}
{FILE}; file remove /etc/app.ini
{FILE}; file install @two /etc/app.ini; file rollback /etc/app.ini
{FILE}; !edited_file; file sync /etc/app.ini
user create eve
user create eve; user remove eve
user create eve; user token eve
user create eve; user token eve; user token --revoke TOKEN
ui
!access_file; context add @access
!access_file; context add @access; context remove prod
!access_file; context add @access; context use --none
!hanging_stop; operation cancel vip
""".strip().splitlines()  # noqa: S608  # Not SQL.
"""The last command of each line is tested; `!` calls a method of `Site`."""
TESTED_ELSEWHERE = {"config edit", "fencing test"}
"""The first needs a terminal; the second is not a change and has no exit code 10."""
LOCAL = ("context", "config draft drop", "config draft use", "cluster key extend")
ANY_ROLE = (*LOCAL, "ui", "config draft new")
NO_QUORUM_NEEDED = (
    *LOCAL,
    *("config draft new", "cluster init", "cluster join", "cluster recover"),
    *("node address", "node reload", "operation cancel", "resource debug"),
)
COMMANDS = {
    " ".join(path): command
    for path, command in walk_commands(clusterctl)
    if any("--dry-run" in each.opts for each in command.params)
}


def last_command(script):
    return script.rpartition("; ")[2]


def command_name(script):
    line = f"{last_command(script)} "
    return next(each for each in COMMANDS if line.startswith(f"{each} "))


def shown_flags(name):
    """Return the common flags that the command's help lists."""
    shown = {
        o
        for each in COMMANDS[name].params
        if not getattr(each, "hidden", 0)
        for o in each.opts
    }
    flags = ("--request-id=1", "--wait", "--no-wait", "--yes")
    return " ".join(each for each in flags if each.partition("=")[0] in shown)


class SecretInput:
    """A standard input that always holds a secret."""

    def isatty(self):
        return False

    def read(self):
        return "hunter2\n"


class Site:
    """A fake cluster, and the directory with all files of the client."""

    def __init__(self, server, directory, monkeypatch):
        self.server, self.backend, self.directory = server, server.backend, directory
        self.monkeypatch = monkeypatch
        monkeypatch.setenv("XDG_CONFIG_HOME", str(directory))
        monkeypatch.setattr("sys.stdin", SecretInput())
        (directory / "one").write_text(AGENT)
        (directory / "two").write_text(f"{AGENT}true\n")
        (directory / "site.yaml").write_text(CONFIGURATION.replace(".10", ".11"))

    def prepare(self, script):
        for each in script.split("; ")[:-1]:
            if each.startswith("!"):
                getattr(self, each[1:])()
            else:
                done = self.run(each)
                assert done.code == 0, (each, done)

    def run(self, line, socket=None):
        state = self.server.on_loop(self.backend.state)
        ids = [token_id(e) for e in state.tokens] + [e.id for e in state.user_tokens]
        line = line.replace("@", f"{self.directory}/").replace(
            "TOKEN", "".join(ids[-1:])
        )
        line += " --timeout 1min"
        return console(socket or self.server.path, self.directory, line)[0]

    def snapshot(self):
        backend, paths = self.backend, self.directory.rglob("*")
        return (
            self.server.on_loop(backend.state),
            (dict(backend.secrets), backend.authority, [*backend.candidates]),
            [*backend.installations.reloads, *backend.fence_calls],
            {each: each.is_file() and each.read_bytes() for each in paths},
        )

    def no_cluster(self):
        self.backend.replicated = Replicated()

    def no_quorum(self):
        self.backend.has_quorum = False

    def lost_node(self):
        self.server.on_loop(lambda: self.backend.lose("n3"))

    def old_format(self):
        self.backend.replicated = replace(self.backend.replicated, format=1)

    def new_build(self):
        for name in ("n1", "n2", "n3"):
            self.backend.installations.report(name)["installed"] = NEW

    def reloadable(self):
        state = self.backend.replicated
        resources = tuple(
            replace(each, reloadable=("nic",)) if each.name == "vip" else each
            for each in state.configuration.resources
        )
        configuration = replace(state.configuration, resources=resources)
        self.backend.replicated = replace(state, configuration=configuration)

    def edited_file(self):
        self.backend.file_reports["n2"] = FileReport(state=FileState.EDITED)

    def secret(self):
        self.backend.secrets["db"] = "hunter2"

    def hanging_stop(self):
        self.backend.is_working = False
        stop = Operation(
            operation_id="7.1",
            node="n1",
            session=self.backend.state().member("n1").session,
            instance="vip",
            operation="stop",
            timeout=60.0,
            transition="7-1",
        )
        intent = Intend(operations=(stop,), transition="7-1", wall=self.backend.wall)
        self.server.on_loop(lambda: self.backend.commit(intent))

    def access_file(self):
        (self.directory / "access").write_text(self.run("user create eve").stdout)

    def agent(self):
        file = self.directory / "resource.d/site/A"
        file.parent.mkdir(parents=True)
        file.write_text(AGENT)
        file.chmod(0o755)
        self.monkeypatch.setenv("OCF_ROOT", str(self.directory))

    def backup(self):
        backup = Backup(
            state=saved_part(self.backend.state()), secrets={}, fingerprint="old-ca"
        )
        content = encrypt_backup(BACKUPS.pack(backup), "correct horse", cost=4)
        (self.directory / "backup").write_bytes(content)
        (self.directory / "passphrase").write_text("correct horse\n")

    def old_ca(self):
        created = wall_time() - timedelta(days=20 * 365).total_seconds()
        authority, keys = tls.create_ca("prod", created), self.directory / "data/tls"
        save_ca(keys, authority)
        save_credentials(keys, tls.issue_node_credentials(authority, "n1", [], created))


@pytest.fixture
def site(server, tmp_path, monkeypatch):
    return Site(server, tmp_path, monkeypatch)


def test_every_command_with_a_dry_run_is_tested():
    assert {*map(command_name, SCRIPTS), *TESTED_ELSEWHERE} == COMMANDS.keys()


@pytest.mark.parametrize("script", SCRIPTS, ids=last_command)
def test_dry_run_changes_nothing_and_fails_like_the_command(site, script):
    site.prepare(script)
    name, line, before = command_name(script), last_command(script), site.snapshot()

    def refusal(socket=None):
        dry, real = (site.run(f"{line} {e}", socket) for e in ("--dry-run", "--yes"))
        assert dry.code == real.code, (dry, real)
        return real.code

    # This also shows that the command refuses no flag that its help lists.
    dry = site.run(f"{line} --dry-run {shown_flags(name)}")
    assert dry.code == 10, dry
    if not name.startswith(LOCAL):
        assert refusal(f"{site.directory}/no-daemon") == 8
    if not name.startswith(ANY_ROLE):
        site.server.role = Role.READ
        assert refusal() == 4
        site.server.role = Role.ADMIN
    if not name.startswith(NO_QUORUM_NEEDED):
        site.backend.has_quorum = False
        assert refusal() not in (0, 10)
        site.backend.has_quorum = True
    assert site.snapshot() == before

    real = site.run(f"{line} --yes")
    assert site.snapshot() != before, real


@pytest.mark.parametrize(
    "line",
    [
        "cluster join garbage",
        "cluster init",
        "cluster destroy",
        "cluster recover",
        "cluster hand-over n9",
        "cluster token --valid-for 30d",
        "cluster token --revoke 0000",
        "cluster key extend --data @nothing",
        "node address n1",
        "node convert n2",
        "node reload n9",
        "operation cancel vip",
        "resource debug vip start",
        "secret set 'a b'",
        "user create 'a b'",
        "user remove eve",
        "user token eve",
        "ui --valid-for 2h",
        "config draft use nothing",
        "config draft new 'a b'",
        "context add @one",
        "context use nothing",
    ],
)
def test_dry_run_reports_the_error_of_the_command(site, line):
    dry, real = site.run(f"{line} --dry-run"), site.run(f"{line} --yes")

    assert real.code not in (0, 10)
    assert dry == real


def test_dry_run_prints_the_effect_or_that_there_is_none(site):
    due = site.run("cluster hand-over n2 --dry-run -o json")
    done = site.run("cluster hand-over n1 --dry-run -o json")

    assert json.loads(due.stdout)["summary"] == ["transfer the coordinator role"]
    assert (done.code, json.loads(done.stdout)["would_change"]) == (0, False)


def test_dry_run_of_a_token_command_names_what_it_would_do(site):
    create = site.run("cluster token --dry-run")
    site.run("cluster token")
    token = json.loads(site.run("cluster token --list -o json").stdout)["items"][0][
        "id"
    ]
    revoke = site.run(f"cluster token --revoke {token} --dry-run")

    assert create.stdout == "Would create a join token.\n"
    assert revoke.stdout == f"Would revoke join token {token}.\n"


@pytest.mark.parametrize("link", ["192.0.2.77", "[::ffff:192.0.2.77]:7447"])
def test_link_of_another_node_is_refused(site, link):
    site.run("node link add n1 192.0.2.77 --yes")

    refused = site.run(f"node link add n2 {link} --yes")

    assert refused.code == 1
    assert "n1 and n2 would both have the address 192.0.2.77" in refused.stderr


def test_method_that_does_not_stop_has_no_dry_run(server):
    before = server.backend.replicated

    with pytest.raises(ApiError, match="unknown API method"):
        LocalClient(server.path).request("dry-run/standby", {"nodes": ["n2"]})

    assert server.backend.replicated == before
