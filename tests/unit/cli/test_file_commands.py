"""`clusterctl file` and `agent install` against a fake cluster."""

import base64
import json

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import Exit
from clusterd.model.file_access import Access
from clusterd.model.managed_file import FILE_BYTES_MAX
from clusterd.state.local.file_reports import FileReport, FileState, LocalFile
from tests.fakes.console import console


@pytest.fixture
def run(server, tmp_path):
    (tmp_path / "a.ini").write_text("one\n")
    (tmp_path / "a.ini").chmod(0o640)
    (tmp_path / "b.ini").write_text("two\n")
    (tmp_path / "b.ini").chmod(0o644)

    def run(*commands):
        lines = (each.replace("@", f"{tmp_path}/") for each in commands)
        return console(server.path, tmp_path, *lines)

    return run


def test_install_is_idempotent_and_a_new_version_keeps_the_options(run):
    first, again, _, listed, previous, _, current = run(
        "file install @a.ini /etc/app.ini --owner app:web --resource shop",
        "file install @a.ini /etc/app.ini",
        "file install @b.ini /etc/app.ini",
        "file list -o json",
        "file get /etc/app.ini --previous -o json",
        "file rollback /etc/app.ini",
        "file get /etc/app.ini -o json",
    )

    assert "n1, n2, n3  current" in first.stdout
    assert "resource shop is not configured yet" in first.stderr
    assert again.stdout.startswith("/etc/app.ini is unchanged")
    (file,) = json.loads(listed.stdout)["items"]
    assert (file["mode"], file["owner"], file["group"]) == ("0640", "app", "web")
    for each in (previous, current):
        assert base64.b64decode(json.loads(each.stdout)["content"]) == b"one\n"


def test_outcome_per_node_decides_the_exit_status(run, server):
    reports = server.backend.file_reports
    reports["n2"] = FileReport(state=FileState.PENDING)
    (slow,) = run("file install @a.ini /etc/app.ini")
    reports["n3"] = FileReport(state=FileState.FAILED, detail="disk full")

    failed, health = run("file sync /etc/app.ini", "cluster health")

    assert (slow.code, failed.code) == (Exit.UNKNOWN, Exit.REFUSED)
    assert failed.stdout.splitlines()[-1].split() == ["n3", "failed", "disk", "full"]
    assert "/etc/app.ini cannot be written on n3: disk full" in health.stdout


@pytest.mark.parametrize(
    ("command", "code", "text"),
    [
        ("file install @a.ini /etc/app.ini --dry-run", Exit.DIFFERS, ""),
        ("file install @a.ini etc/app.ini", Exit.USAGE, "must be absolute"),
        ("file install @a.ini /etc/../app.ini", Exit.USAGE, "invalid path"),
        ("file install @a.ini /etc/a --mode 4755", Exit.USAGE, "invalid mode"),
        ("file install @a.ini /etc/a --owner 33", Exit.USAGE, "invalid owner"),
        ("file install @none /etc/a", Exit.USAGE, "cannot read"),
        ("file install @ /etc/a", Exit.USAGE, "not a regular file"),
        ("file install @big /etc/a", Exit.REFUSED, "256 KiB"),
        ("file rollback /etc/a", Exit.NOT_FOUND, "is not managed"),
        ("agent install @a.ini", Exit.REFUSED, "was not installed"),
        ("agent install @a.ini", Exit.REFUSED, "--no-lint"),
        ("agent install @a.ini --name clusterd:VIP", Exit.USAGE, "reserved"),
        ("agent install @a.ini --name systemd:a", Exit.USAGE, "only OCF"),
    ],
)
def test_bad_input_or_a_dry_run_stores_nothing(
    run, server, tmp_path, command, code, text
):
    (tmp_path / "big").write_bytes(bytes(FILE_BYTES_MAX + 1))

    (result,) = run(command)

    assert (result.code, server.backend.replicated.files) == (code, ())
    assert text in result.stderr


@pytest.mark.parametrize(
    "args",
    [
        {"name": "ocf:..:x", "content": ""},
        {"name": "a:B", "content": "", "mode": "777"},
        {"name": "/etc/a", "content": "é"},
        {"name": "/etc/a", "content": "AAAA" * FILE_BYTES_MAX},
    ],
)
def test_daemon_does_not_rely_on_the_checks_of_the_client(server, args):
    with pytest.raises(ApiError, match=r"E-USAGE|E-TOO-LARGE"):
        LocalClient(server.path).request("file-set", args, 30.0)


def test_content_is_not_in_the_state_that_operators_and_reports_get(run, server):
    run("file install @a.ini /etc/app.ini")

    assert "files" not in LocalClient(server.path).request("state", {}, 30.0)


def local(text, **more):
    mode, owner, group = text.replace(":", " ").split()
    return LocalFile(access=Access(mode=int(mode, 8), owner=owner, group=group), **more)


def access(server):
    return str(server.backend.replicated.files[0].current.access)


@pytest.mark.parametrize(
    ("source", "options", "existing", "expected"),
    [
        (0o644, "", ["640 root:daemon"], "640 root:daemon"),
        (0o600, "", ["640 root:daemon"], "640 root:daemon"),
        (0o755, "", ["640 root:daemon"], "750 root:daemon"),
        (0o600, "", ["644 root:daemon"], "640 root:daemon"),
        (0o755, "", ["666 root:root"], "755 root:root"),
        (0o664, "", ["664 root:daemon"], "664 root:daemon"),
        (0o600, "", [], "600 root:root"),
        (0o644, "", ["644 root:root", "640 root:daemon"], "640 root:daemon"),
        (0o644, "--mode 660", ["640 root:daemon"], "660 root:daemon"),
        (0o644, "--owner app:app", ["600 a:a", "600 b:b"], "600 app:app"),
    ],
)
def test_first_version_keeps_the_access_of_the_file_that_it_replaces(
    run, server, tmp_path, source, options, existing, expected
):
    (tmp_path / "a.ini").chmod(source)
    server.backend.local_files |= zip(("n3", "n2"), map(local, existing), strict=False)

    (result,) = run(f"file install @a.ini /etc/app.ini {options}")

    assert access(server) == expected
    assert f"mode {expected}" in result.stdout


@pytest.mark.parametrize(
    ("existing", "text"),
    [
        ([local("600 a:a"), local("600 b:b")], "different owners"),
        ([local("600 1234:root")], "--owner"),
        ([local("644 root:root", has_closed_directory=True)], "a directory protects"),
    ],
)
def test_install_is_refused_if_no_default_access_is_right(run, server, existing, text):
    server.backend.local_files |= zip(("n1", "n2"), existing, strict=False)

    (result,) = run("file install @b.ini /etc/app.ini")

    assert text in result.stderr
    assert server.backend.replicated.files == ()


def test_private_source_does_not_become_public_as_a_later_version(run):
    _, refused, chosen = run(
        "file install @b.ini /etc/app.ini",
        "file install @a.ini /etc/app.ini",
        "file install @a.ini /etc/app.ini --mode 644",
    )

    assert "every account can read /etc/app.ini" in refused.stderr
    assert chosen.code == 0


@pytest.mark.parametrize(
    ("command", "nodes", "expected"),
    [
        ("file install @c.ini /etc/app.ini", ["n2"], "600 app:app"),
        ("file rollback /etc/app.ini", ["n2"], "600 app:app"),
        ("file sync /etc/app.ini", ["n1", "n2", "n3"], "600 app:app"),
        ("file sync /etc/app.ini", ["n2"], "644 root:root"),
    ],
)
def test_file_that_was_protected_by_hand_stays_so(
    run, server, tmp_path, command, nodes, expected
):
    (tmp_path / "c.ini").write_text("three")
    run(*(f"file install @{each}.ini /etc/app.ini --mode 644" for each in "ab"))
    files = server.backend.local_files
    files |= dict.fromkeys(("n1", "n2", "n3"), local("644 root:root"))
    files |= dict.fromkeys(nodes, local("600 app:app"))

    run(command)

    assert access(server) == expected


def test_rollback_restores_the_content_but_not_a_wider_mode(run, server):
    *_, result = run(
        "file install @b.ini /etc/app.ini",
        "file install @a.ini /etc/app.ini --mode 640 --owner root:daemon",
        "file rollback /etc/app.ini",
    )

    (file,) = server.backend.replicated.files
    assert (file.current.content, file.previous.content) == (b"two\n", b"one\n")
    assert access(server) == "640 root:daemon"
    assert "stays 640 root:daemon" in result.stderr


@pytest.mark.parametrize(
    ("earlier", "current", "expected"),
    [
        ("640 --owner root:daemon", "640 --owner root:root", "640 root:root"),
        ("600 --owner app:app", "600 --owner root:root", "600 root:root"),
        ("600 --owner app:app", "640 --owner web:staff", "600 web:staff"),
        ("640 --owner root:root", "640 --owner root:daemon", "640 root:root"),
        ("600 --owner app:app", "644 --owner root:root", "600 app:app"),
    ],
)
def test_rollback_gives_no_access_back(run, server, earlier, current, expected):
    run(
        f"file install @a.ini /etc/app.ini --mode {earlier}",
        f"file install @b.ini /etc/app.ini --mode {current}",
        "file rollback /etc/app.ini",
    )

    assert access(server) == expected


def test_group_that_was_removed_by_hand_gets_no_new_version(run, server):
    run("file install @a.ini /etc/app.ini --owner root:daemon")
    server.backend.local_files["n2"] = local("640 root:root")

    run("file install @b.ini /etc/app.ini")

    assert access(server) == "640 root:root"


def test_health_names_a_public_file_that_has_replaced_a_private_one(run, server):
    run("file install @b.ini /etc/app.ini")
    server.backend.local_files["n2"] = LocalFile(private_original="/etc/.app.ini.local")

    (health,) = run("cluster health -o json")

    assert "every account can read file /etc/app.ini" in health.stdout


def test_agent_that_runs_is_installed_with_its_lint_errors_as_warnings(
    run, server, tmp_path
):
    source = tmp_path / "cloudip.agent"
    source.write_text(
        '#!/bin/sh\n[ "$1" = meta-data ] || exit 6\n'
        "echo '<resource-agent name=\"x\"><version>0.1</version></resource-agent>'\n"
    )
    source.chmod(0o664)

    (result,) = run("agent install @cloudip.agent --name site:cloudip")

    assert result.code == Exit.DONE, result.stderr
    assert "warning: `<version>` must be 1.0 or 1.1" in result.stderr
    assert len(server.backend.replicated.files) == 1
