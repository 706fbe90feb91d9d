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
def test_only_new_warnings_are_shown(apply, options):
    first = apply(APP + CLONE).stderr
    more = "  others: {resource: other, promotable: true}\n"

    second = apply(APP + OTHER + CLONE + more, options).stderr

    assert WARNING in first
    assert WARNING not in second
    assert "2 earlier warnings not repeated" in second
    assert "`other` has no monitor" in second


@pytest.mark.parametrize("options", ["", "--dry-run", "--wait"])
@pytest.mark.parametrize(
    ("release", "expected"),
    [("process", ""), ("stop", "lower the stop timeout"), ("fence", "confirm-off")],
)
def test_protection_of_a_new_resource_is_shown_if_there_is_something_to_decide(
    apply, options, release, expected
):
    slow = APP.replace("process", "stop")
    apply(slow)

    output = apply(slow + OTHER.replace("process", release), options).stderr

    shown = " ".join(output.partition("PROTECTION")[2].split())
    assert ("other: failover waits" in shown) == bool(shown) == bool(expected)
    assert expected in shown
    assert "app:" not in shown


def test_changed_protection_of_a_running_resource_is_shown(apply):
    apply(APP.replace("process", "stop"))

    assert "app: failover waits" in apply(APP).stderr


def test_release_class_that_is_not_detected_yet_is_not_shown(apply):
    undeclared = "resources:\n  app: {agent: clusterd:Dummy}\n"

    assert "PROTECTION" not in apply(undeclared, "--dry-run").stderr


@pytest.mark.parametrize("subject", ["cluster %s", "resource %s app"])
@pytest.mark.parametrize("release", ["process", "fence"])
def test_stopped_resource_has_no_protection_to_show(
    apply, server, tmp_path, subject, release
):
    apply(APP.replace("process", release))
    commands = (f"{subject % 'stop'} --wait --yes", "status -o wide", "cluster health")

    for each in console(server.path, tmp_path, *commands):
        assert "failover waits" not in each.stdout + each.stderr
        assert "PROTECTION" not in each.stdout + each.stderr

    (status,) = console(server.path, tmp_path, "status -o json")
    assert json.loads(status.stdout)["protection"][0]["stopped"]
    (start,) = console(server.path, tmp_path, f"{subject % 'start'} --wait --yes")
    assert start.code == 0
    assert release == "fence" or "PROTECTION" not in start.stderr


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


@pytest.mark.parametrize(
    ("kept", "is_fragment"), [("", True), ("a", True), ("ab", False), ("abc", False)]
)
def test_file_that_removes_most_resources_is_pointed_out(apply, kept, is_fragment):
    def site(names):
        return "resources:\n" + "".join(OTHER.replace("other", e) for e in names)

    apply(site("abc"))

    output = apply(site(f"{kept}z"), "--dry-run").stderr

    assert ("replaces the whole configuration" in output) == is_fragment


def test_unchanged_file_creates_no_version_after_a_stop(apply, server, tmp_path):
    apply(APP + OTHER)
    for name in ("app", "other"):
        server.backend.wall += 1.0
        console(server.path, tmp_path, f"resource stop {name}")
    version = server.backend.replicated.version

    result = apply(APP + OTHER)

    assert f"v{version} is unchanged" in result.stdout
    assert "`app` stays stopped" in result.stderr


def test_version_with_only_a_new_comment_is_explained(apply):
    apply(APP)
    version = int(json.loads(apply(APP, "-o json").stdout)["version"])

    output = apply(f"# A comment.\n{APP}").stdout

    assert f"v{version + 1} applied, with the same settings as v{version}" in output
