"""`cluster backup`, `restore` and `confirm-restore` against fake clusters."""

import hashlib
import json
import os
from dataclasses import replace

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import REQUEST_BYTES, Exit
from clusterd.cli.backup_file import BackupFileError, decrypt_backup, encrypt_backup
from clusterd.model.file_access import Access
from clusterd.state.backup import Backup, saved_part
from clusterd.state.formats import FORMAT, readable
from clusterd.state.local.file_reports import LocalFile
from clusterd.state.replicated import Replicated
from clusterd.wire.backup import BACKUPS
from clusterd.wire.peer_calls import Failure
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.console import console
from tests.fakes.lbaas import Lbaas, backend_with

PASSPHRASE = "correct horse"  # noqa: S105  # A test value.
OLD_ADDRESS = "192.0.2.1:7447"


class Site:
    """A fresh cluster, and a cheaply encrypted backup of another one."""

    def __init__(self, server, directory):
        self.server, self.backend, self.directory = server, server.backend, directory
        self.file = directory / "prod.backup"
        self.options = f"--passphrase-file {directory / 'passphrase'}"
        (directory / "passphrase").write_text(f"{PASSPHRASE}\n")
        saved = saved_part(FakeBackend.with_nodes("n1", "n2", "n3").state())
        self.backup = Backup(
            state=saved.with_member(replace(saved.members[0], address=OLD_ADDRESS)),
            secrets={"db": "hunter2", "ipmi": "swordfish"},
            fingerprint="old-ca",
        )
        self.write(self.backup)

    def write(self, backup):
        self.write_content(BACKUPS.pack(backup))

    def write_content(self, content):
        self.file.write_bytes(encrypt_backup(content, PASSPHRASE, cost=4))

    def run(self, line):
        return console(self.server.path, self.directory, line)[0]

    def restore(self, options=""):
        return self.run(f"cluster restore {self.file} {self.options} {options}")

    def refusal(self, options=""):
        """Return the result of a restore that must change nothing."""
        before = self.server.on_loop(self.backend.state), self.backend.secret_names()
        result = self.restore(options)
        assert (self.backend.state(), self.backend.secret_names()) == before
        return result


@pytest.fixture
def site(tmp_path):
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text="")
    with ApiServerThread(backend, str(tmp_path / "new.sock")).serving() as serving:
        yield Site(serving, tmp_path)
    assert serving.faults == []


def test_backup_larger_than_a_request_is_restored_with_its_secrets(server, site):
    large = os.urandom(REQUEST_BYTES // 2).hex()
    server.backend.secrets |= {"ipmi": "swordfish", "large": large}
    *_, made = console(
        server.path,
        site.directory,
        "ticket grant payroll",
        "user create carol --role operate",
        "user token carol",
        f"cluster backup {site.file} {site.options}",
    )

    restored = site.restore()

    assert (made.code, restored.code) == (0, 0), made.stderr + restored.stderr
    assert "2 resources, 2 secrets, 1 user, 1 ticket" in made.stdout
    assert site.file.stat().st_mode & 0o777 == 0o600
    assert b"swordfish" not in site.file.read_bytes()
    assert site.backend.secrets == server.backend.secrets
    assert site.backend.state().versions == server.backend.state().versions
    (token,) = server.backend.state().user_tokens
    assert site.backend.state().user_tokens == ()
    assert token.digest.encode() not in decrypt_backup(
        site.file.read_bytes(), PASSPHRASE
    )
    assert "clusterctl ticket grant payroll" in restored.stderr
    assert "clusterctl user create carol --role operate" in restored.stderr


def test_backup_without_quorum_or_a_secret_warns(server, site):
    server.backend.has_quorum = False
    server.backend.backups.missing = ("ipmi",)

    (made,) = console(
        server.path,
        site.directory,
        f"cluster backup {site.file} {site.options} -o json",
    )

    missing, stale = json.loads(made.stdout)["warnings"]
    assert "secret ipmi is missing" in missing
    assert "no quorum" in stale


def test_backup_leaves_out_a_secret_that_is_outdated_on_its_node(server, site):
    server.backend.secrets |= {"db": "current", "ipmi": "replaced"}
    server.backend.behind_secrets = ("ipmi",)

    (made,) = console(
        server.path, site.directory, f"cluster backup {site.file} {site.options}"
    )

    assert "secret ipmi is outdated" in made.stderr
    assert site.restore().code == 0
    assert site.backend.secrets == {"db": "current"}


def test_verify_needs_no_daemon(site):
    line = f"cluster backup {site.file} --verify {site.options}"

    (result,) = console(str(site.directory / "none.sock"), site.directory, line)

    assert result.code == 0
    assert "cluster prod (n1, n2, n3)" in result.stdout


def test_backup_overwrites_no_other_file_and_needs_a_passphrase(site):
    passphrase, earlier = site.directory / "passphrase", site.file.read_bytes()

    other = site.run(f"cluster backup {passphrase} {site.options}")
    assert passphrase.read_text() == f"{PASSPHRASE}\n"
    passphrase.write_text("\n")
    empty = site.run(f"cluster backup {site.file} {site.options}")

    assert (other.code, empty.code) == (Exit.USAGE, Exit.USAGE)
    assert site.file.read_bytes() == earlier


def test_every_changed_byte_and_every_truncation_is_detected():
    data = encrypt_backup(b"content", PASSPHRASE, cost=4)
    assert decrypt_backup(data, PASSPHRASE) == b"content"

    for at in range(len(data)):
        changed = data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]
        damaged = [data[:at], changed]
        if at < len(data) - 32:
            damaged.append(changed[:-32] + hashlib.sha256(changed[:-32]).digest())
        for each in damaged:
            with pytest.raises(BackupFileError):
                decrypt_backup(each, PASSPHRASE)


@pytest.mark.parametrize(
    ("change", "text"),
    [
        (lambda data: data[:-1], "damaged or truncated"),
        (lambda _: b"resources: {}\n", "not a clusterd backup"),
        (lambda data: data.replace(b"backup 1", b"backup 2"), "needs a newer clusterd"),
        (lambda _: encrypt_backup(b"", "another", cost=4), "passphrase is wrong"),
    ],
)
def test_unreadable_file_is_refused(site, change, text):
    site.file.write_bytes(change(site.file.read_bytes()))

    result = site.refusal()

    assert result.code == Exit.REFUSED
    assert text in result.stderr


@pytest.mark.parametrize(
    ("old", "new", "text"),
    [
        (b'{"fingerprint"', b'{"a_later_field":1,"fingerprint"', "at least as new"),
        (b'"format":%d' % FORMAT, b'"format":99', "log format 99"),
        (b'"ipmi"', b'"a/b"', "invalid secret name"),
    ],
)
def test_unusable_content_is_refused(site, old, new, text):
    site.write_content(BACKUPS.pack(site.backup).replace(old, new))

    assert text in site.refusal().stderr


def test_backup_from_before_finalize_gains_the_settings_of_the_new_format(site):
    text = CONFIGURATION.replace("prod", "prod\n  properties: {failure-retry: false}")
    saved = saved_part(FakeBackend.with_nodes("n1", "n2", "n3", text=text).state())
    earlier = replace(saved, format=1, configuration=readable(saved.configuration, 1))
    site.write(replace(site.backup, state=earlier))

    assert site.restore().code == 0

    assert site.backend.state().configuration.properties.failure_retry is False


def test_api_load_balancer_keeps_its_objects_and_can_be_changed(site):
    old, new = Lbaas(backend_with()), Lbaas(FakeBackend.with_nodes("n1", "n2", text=""))
    ids = old.build()
    site.write(replace(site.backup, state=saved_part(old.backend.state())))

    assert "1 load balancer" in site.restore("--wait").stdout
    assert site.run("cluster confirm-restore --yes --wait").code == 0

    new.backend.replicated = site.server.on_loop(site.backend.state)
    for kind, identifier in ids.items():
        assert new.show(kind, identifier)["id"] == identifier
    assert (
        new.show("loadbalancer", ids["loadbalancer"])["provisioning_status"] == "ACTIVE"
    )
    assert new.update("member", ids["member"], weight=5)["weight"] == 5


def test_dry_run_changes_nothing(site):
    assert site.refusal("--dry-run").code == Exit.DIFFERS


def test_retry_with_the_same_request_id_restores_once(site):
    assert site.restore("--request-id first --wait").code == 0

    assert site.refusal("--request-id first").code == 0


def test_cluster_that_is_not_empty_is_overwritten_only_on_request(site):
    site.backend.secrets["db"] = "newer"
    assert site.refusal().code == Exit.CONFLICT
    assert site.refusal("--replace").code == Exit.USAGE

    assert site.restore("--replace --yes").code == 0
    assert site.backend.secrets["db"] == "hunter2"
    assert site.refusal().code == Exit.CONFLICT


def test_nodes_with_other_names_need_an_override(site):
    other = saved_part(FakeBackend.with_nodes("n1", "n2", "db3").state())
    site.write(replace(site.backup, state=other))

    assert "this cluster lacks: db3" in site.refusal().stderr
    assert "left out: db3" in site.restore("--override nodes").stderr


def test_restore_needs_all_nodes_and_a_finalized_upgrade(site):
    site.server.on_loop(lambda: site.backend.lose("n3"))
    assert "every node online, but not: n3" in site.refusal().stderr

    site.backend.replicated = replace(site.backend.replicated, format=1)
    assert "upgrade finalize" in site.refusal().stderr


def test_restore_commits_its_secrets_in_the_same_entry(site):
    assert site.restore().code == 0

    revisions = site.backend.state().secrets
    assert revisions["db"].index == revisions["ipmi"].index


def test_no_secret_changes_if_a_node_misses_one(site):
    store = site.backend.respond

    async def respond(call, node, request):
        is_missed = node == "n2" and getattr(request, "value", "") == "swordfish"
        return Failure("no answer") if is_missed else await store(call, node, request)

    site.backend.respond = respond

    assert "ipmi could not be stored on n2" in site.refusal().stderr
    assert site.backend.secrets == {}


def test_replace_shows_what_changes_and_can_be_undone(site):
    (source := site.directory / "app.ini").write_text("old")
    site.backend.secrets |= {"db": "old-db", "deleted": "needed", "same": "same"}
    site.run(f"file install {source} /etc/app.ini --mode 644")
    site.run(f"cluster backup {site.file} {site.options}")
    source.write_text("new")
    for name in ("app", "later"):
        site.run(f"file install {source} /etc/{name}.ini --mode 600")
    site.run("resource create added clusterd:Dummy --yes --no-wait")
    site.backend.secrets["db"] = "new-db"
    del site.backend.secrets["deleted"]

    preview = site.refusal("--replace --dry-run")
    done = site.restore("--replace --yes")
    (restored,) = site.backend.state().files
    assert (site.backend.secrets["db"], restored.current.mode) == ("old-db", 0o600)
    undo = done.stderr.partition("To undo this: clusterctl ")[2].partition("\n")[0]
    assert site.run(f"{undo} --yes").code == 0

    for each in (preview, done):
        changes = [e.split()[:3] for e in each.stdout.splitlines() if e[0] in "+-~"]
        assert changes[-5:] == [
            ["-", "resource", "added"],
            ["~", "file", "/etc/app.ini"],
            ["-", "file", "/etc/later.ini"],
            ["~", "secret", "db"],
            ["+", "secret", "deleted"],
        ]
        assert "-db" not in each.stdout + each.stderr
    assert site.backend.secrets == {"db": "new-db", "deleted": "needed", "same": "same"}
    assert [e.current.content for e in site.backend.state().files] == [b"new", b"new"]


def test_replace_is_refused_if_the_current_state_cannot_be_saved(site):
    site.backend.secrets["db"] = "newer"
    (site.directory / "clusterd").write_text("not a directory")

    assert "nothing was restored" in site.restore("--replace --yes").stderr
    assert site.backend.secrets["db"] == "newer"


def test_incomplete_upload_is_not_restored(site):
    client = LocalClient(site.server.path)
    digest = hashlib.sha256(BACKUPS.pack(Backup(state=Replicated()))).hexdigest()
    part = {"digest": digest, "offset": 0, "part": "MS4w"}
    client.request("restore-upload", part, 30)

    with pytest.raises(ApiError, match="incomplete"):
        client.request("restore-upload", {**part, "offset": 7}, 30)
    with pytest.raises(ApiError, match="incomplete"):
        client.request("restore", {"digest": digest}, 30)


@pytest.mark.parametrize("ca", ["old-ca", "rotated-ca"])
def test_confirmation_is_refused_while_the_old_cluster_responds(site, ca):
    site.backend.backups.listening[OLD_ADDRESS] = ca
    assert site.restore().code == 0

    refused = site.run("cluster confirm-restore --yes")

    assert refused.code == Exit.NOT_SAFE
    assert OLD_ADDRESS in refused.stderr
    assert site.run("maintenance off").code == Exit.NOT_SAFE
    assert "clusterctl cluster confirm-restore" in site.run("status").stdout
    assert site.backend.running == set()
    assert site.run("cluster confirm-restore -y --override old-cluster").code == 0


def test_silent_old_cluster_needs_confirmation_and_its_return_is_reported(site):
    site.restore()

    assert site.run("cluster confirm-restore").code == Exit.USAGE
    assert site.run("cluster confirm-restore --yes --wait").code == 0
    assert any(name == "vip" for _, name in site.backend.running)
    assert site.run("cluster health").code == 0

    site.backend.backups.listening[OLD_ADDRESS] = "old-ca"
    health = site.run("cluster health")
    assert health.code == Exit.NO
    assert OLD_ADDRESS in health.stdout


@pytest.mark.parametrize("is_managed", [False, True])
def test_restore_keeps_a_file_private_that_is_so_only_on_disk(site, is_managed):
    (source := site.directory / "app.ini").write_text("old")
    site.run(f"file install {source} /etc/app.ini --mode 644")
    site.run(f"cluster backup {site.file} {site.options}")
    if not is_managed:
        site.run("file remove /etc/app.ini --yes")
    site.backend.local_files["n2"] = LocalFile(access=Access(mode=0o600, owner="app"))

    done = site.restore("--replace --yes")

    (restored,) = site.backend.state().files
    assert str(restored.current.access) == "600 app:root"
    assert "mode 600 app:root" in done.stdout
    assert "/etc/app.ini stays 600 app:root" in done.stderr
