"""`config apply` shows new risks, and does not repeat the others."""

import json
from dataclasses import replace

import pytest

from clusterd.state.command import RemoveMember
from tests.fakes.console import console

APP = "resources:\n  app: {agent: clusterd:Dummy, meta: {release: process}}\n"
OTHER = "  other: {agent: clusterd:Dummy, meta: {release: process}}\n"
DEVICE = "  power: {agent: 'fence:fence_ipmilan', params: {pcmk_host_list: n1}}\n"
CLONE = "clones:\n  apps: {resource: app, promotable: true}\n"
WARNING = "`app` has no monitor"


@pytest.fixture
def apply(server, tmp_path):
    def run(text, options=""):
        (tmp_path / "site.yaml").write_text(text)
        command = f"config apply {tmp_path}/site.yaml {options}"
        (result,) = console(server.path, tmp_path, command)
        assert result.code in (0, 10), result.stderr
        return result

    return run


@pytest.mark.parametrize("options", ["", "--dry-run", "--wait"])
def test_only_new_warnings_and_protection_are_shown(apply, options):
    first = apply(APP + CLONE).stderr
    more = "  others: {resource: other, promotable: true}\n"

    second = apply(APP + OTHER + CLONE + more, options).stderr

    assert WARNING in first
    assert WARNING not in second
    assert "2 earlier warnings not repeated" in second
    assert "`other` has no monitor" in second
    assert second.partition("PROTECTION")[2].split()[1] == "other:"
    assert "app" not in second.partition("PROTECTION")[2].replace("apply", "")


def test_earlier_warnings_stay_available(apply, server, tmp_path):
    apply(APP + CLONE)

    command = apply(APP + CLONE).stderr.partition("see: clusterctl ")[2]

    assert WARNING in console(server.path, tmp_path, command)[0].stderr
    assert len(json.loads(apply(APP + CLONE, "-o json").stdout)["diagnostics"]) == 2


def test_retry_of_a_request_shows_its_warnings_again(apply):
    for _ in range(2):
        assert WARNING in apply(APP + CLONE, "--request-id one").stderr


@pytest.mark.parametrize("is_forgotten", [False, True])
def test_warning_caused_by_a_membership_change_is_new(apply, server, is_forgotten):
    backend = server.backend
    apply(APP)
    backend.lose("n3")
    backend.settle()
    backend.commit(RemoveMember(node="n3", wall=backend.wall))
    if is_forgotten:
        backend.replicated = replace(backend.replicated, history=())

    assert "one of the two nodes fails" in apply(APP + OTHER).stderr
    assert "one of the two nodes fails" not in apply(APP).stderr


def test_removing_the_fence_device_changes_the_protection_of_others(apply):
    disk = APP.replace("process", "fence")
    apply(disk + DEVICE)

    assert "confirm-off" in apply(disk).stderr


def test_protection_that_changes_with_a_move_is_shown_after_the_wait(apply, server):
    placed = APP + "constraints: {location: [{resource: app, node: %s, score: 100}]}\n"
    state = server.backend.replicated
    members = (replace(e, watchdog=5.0 * (e.name == "n1")) for e in state.members)
    server.backend.replicated = replace(state, members=tuple(members))
    apply(placed % "n1")

    assert "--watchdog" in apply(placed % "n2", "--wait").stderr
    assert "PROTECTION" not in apply(placed % "n3", "--wait").stderr


def test_warnings_are_printed_if_an_error_replaces_the_json_document(server, tmp_path):
    server.on_loop(lambda: setattr(server.backend, "is_working", False))
    (tmp_path / "site.yaml").write_text(APP + CLONE)
    command = f"config apply {tmp_path}/site.yaml --yes -o json --wait=0.1s"

    (result,) = console(server.path, tmp_path, command)

    assert (result.code, "error" in json.loads(result.stdout)) == (124, True)
    assert WARNING in result.stderr
