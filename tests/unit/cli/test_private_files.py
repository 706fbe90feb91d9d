"""Output that may hold passwords is not left in a file that everyone can read."""

from contextlib import redirect_stdout

import pytest

from clusterd.cli.main import run
from tests.fakes.console import console

KEEPALIVED = """\
vrrp_instance web {
  interface eth0
  virtual_router_id 1
  virtual_ipaddress { 192.0.2.10 }
}
"""


@pytest.mark.parametrize("exists", [False, True])
def test_imported_configuration_is_private(tmp_path, exists):
    source, out = tmp_path / "keepalived.conf", tmp_path / "site.yaml"
    source.write_text(KEEPALIVED)
    if exists:
        out.touch()
        out.chmod(0o644)

    console("/none", tmp_path, f"config import {source} --offline --out {out}")

    assert "192.0.2.10" in out.read_text()
    assert out.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("command", "before", "after"),
    [
        ("config show", 0o644, 0o600),
        ("config export", 0o644, 0o600),
        ("user create carol", 0o644, 0o600),
        ("config show", 0o640, 0o640),
        ("node list", 0o644, 0o644),
    ],
)
def test_redirected_output_is_not_public(server, tmp_path, command, before, after):
    out = tmp_path / "out"
    with out.open("w") as file, redirect_stdout(file):
        out.chmod(before)
        run([*command.split(), "--socket", server.path, "--timeout", "30s"])

    assert out.read_text()
    assert out.stat().st_mode & 0o777 == after


@pytest.mark.parametrize(("option", "after"), [("", 0o664), ("--previous", 0o600)])
def test_only_a_private_managed_file_changes_the_mode_of_the_output(
    server, tmp_path, capsys, option, after
):
    (out := tmp_path / "out").write_text("text")
    installs = (f"file install {out} /etc/a --mode {each}" for each in (600, 644))
    console(server.path, tmp_path, *installs)

    with out.open("a") as file, redirect_stdout(file):
        out.chmod(0o664)
        run(f"file get /etc/a {option} --socket {server.path} --timeout 30s".split())

    assert out.stat().st_mode & 0o777 == after
    assert ("from 664 to 600" in capsys.readouterr().err) == (after == 0o600)
