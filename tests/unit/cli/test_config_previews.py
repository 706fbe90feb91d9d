"""Previews of changes whose effect the first plan does not show."""

import pytest

from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console

PLAIN = "resources: {app: {agent: clusterd:Dummy}}\n"
CHECKED = """\
resources:
  app: {agent: clusterd:Dummy}
  ready: {agent: clusterd:Check, params: {command: "true"}}
clones: {ready-clone: {resource: ready, meta: {target-role: %s}}}
constraints: {location: [{resource: app, check: ready}]}
"""
NOTIFIED = PLAIN + "clones: {apps: {resource: app, notify: %s}}\n"


def preview(tmp_path, old, new):
    backend = FakeBackend.with_nodes("n1", "n2", text=old)
    (tmp_path / "new.yaml").write_text(new)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        command = f"config apply {tmp_path}/new.yaml --dry-run"
        (result,) = console(server.path, tmp_path, command)
    assert result.code == 10, result.stderr
    return " ".join((result.stdout + result.stderr).split())


@pytest.mark.parametrize(("role", "stops"), [("started", False), ("stopped", True)])
def test_attaching_a_new_check_previews_a_stop_only_if_it_will_not_run(
    tmp_path, role, stops
):
    output = preview(tmp_path, PLAIN, CHECKED % role)

    assert ("stop app" in output, "outage" in output) == (stops, stops), output


def test_switching_notify_off_is_a_warning(tmp_path):
    warning = "`apps` no longer has `notify: true`"

    assert warning in preview(tmp_path, NOTIFIED % "true", NOTIFIED % "false")
    assert warning not in preview(tmp_path, NOTIFIED % "false", NOTIFIED % "true")
