"""What `config apply` says about settings that affect failover."""

from dataclasses import replace

import pytest

from clusterd.model.pair import TWO_NODES
from clusterd.state.formats import FORMAT_2, FORMAT_4
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console

PLAIN = "resources: {db: {agent: clusterd:Stateful}}\n"
CLONE = PLAIN + "clones: {dbs: {resource: db, promotable: true}}\n"


def properties(text):
    return f"cluster: {{properties: {{{text}}}}}\n"


def run(backend, tmp_path, text, *commands):
    (tmp_path / "new.yaml").write_text(text)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        apply = f"config apply {tmp_path}/new.yaml --yes"
        return console(server.path, tmp_path, apply, *commands)


@pytest.mark.parametrize(
    ("nodes", "setting", "warns", "code"),
    [
        ("n1", "", False, 0),
        ("n1 n2", "", True, 1),
        ("n1 n2", "fencing: false", True, 0),
        ("n1 n2 n3", "", False, 0),
    ],
)
def test_two_nodes_without_fencing_cannot_fail_over(
    nodes, setting, warns, code, tmp_path
):
    backend = FakeBackend.with_nodes(*nodes.split())

    applied, checked = run(
        backend, tmp_path, properties(setting) + PLAIN, "status --check"
    )

    assert (TWO_NODES in " ".join(applied.stderr.split())) is warns
    assert (applied.code, checked.code) == (0, code)


def test_role_without_a_monitor_is_warned_of(tmp_path):
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    text = CLONE.replace("Stateful", "Stateful, operations: {monitor: {interval: 5s}}")

    (applied,) = run(backend, tmp_path, properties("advice: false") + text)

    assert "no monitor with `role: promoted`" in applied.stderr
    assert "role: unpromoted" not in applied.stderr


@pytest.mark.parametrize(
    ("key", "number"), [("trust-vm-watchdog", FORMAT_2), ("self-reset", FORMAT_4)]
)
def test_new_property_is_refused_before_finalize(tmp_path, key, number):
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    backend.replicated = replace(backend.replicated, format=number)

    (refused,) = run(backend, tmp_path, properties(f"{key}: false"))

    assert refused.code != 0
    assert "cluster upgrade finalize" in refused.stderr
