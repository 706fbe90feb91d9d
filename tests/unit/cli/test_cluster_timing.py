"""`clusterctl cluster timing` against a fake cluster whose nodes never confirm."""

import json
from dataclasses import replace

import pytest

from clusterd.api.protocol import Exit
from clusterd.state.command import Admit, ConfirmTiming
from tests.fakes.console import console


def _confirm_all(backend):
    for member in backend.replicated.members:
        at = backend.replicated.timing.changed_at
        backend.commit(ConfirmTiming(raft_id=member.raft_id, changed_at=at))


def test_change_is_shown_until_all_nodes_have_confirmed(server, tmp_path):
    changed, during = console(
        server.path, tmp_path, "cluster timing slow --wait=0.1s", "cluster timing"
    )
    _confirm_all(server.backend)
    after, again = console(
        server.path, tmp_path, "cluster timing -o json", "cluster timing slow"
    )

    assert changed.code == Exit.TIMEOUT
    assert "to slow; waiting for n1, n2, n3" in during.stdout
    found = json.loads(after.stdout)
    assert (found["profile"], found["lease"], found["previous"]) == ("slow", 12.0, [])
    assert (again.code, again.stdout) == (0, "the timing profile is already slow\n")
    begun, done = (e for e in server.backend.replicated.history if e.kind == "timing")
    assert begun.author
    assert done.text == "timing profile slow is in effect"


def test_dry_run_changes_nothing(server, tmp_path):
    (result,) = console(server.path, tmp_path, "cluster timing slow --dry-run")

    assert result.code == Exit.DIFFERS
    assert "a node is lost after 12 s" in result.stdout
    assert server.backend.replicated.timing is None


def test_drift_is_kept_unless_it_is_given(server, tmp_path):
    console(
        server.path, tmp_path, "cluster timing fast,drift=0.05", "cluster timing slow"
    )

    assert server.backend.replicated.timing.profile.drift == 0.05


@pytest.mark.parametrize(
    ("profile", "log_format", "text"),
    [
        ("quick", 2, 'unknown timing profile "quick"'),
        ("slow,drift=7", 2, "clock drift must be"),
        ("slow", 1, "until the rolling upgrade is finalized"),
        ("ultrafast", 2, "n2 cannot use nftables"),
    ],
)
def test_invalid_change_is_refused(server, tmp_path, profile, log_format, text):
    backend = server.backend
    backend.replicated = replace(backend.replicated, format=log_format)

    (result,) = console(server.path, tmp_path, f"cluster timing {profile}")

    assert result.code != Exit.DONE
    assert text in result.stderr
    assert backend.replicated.timing is None


def test_missing_priority_refuses_ultrafast_and_warns_for_fastest(server, tmp_path):
    backend = server.backend
    for member in backend.replicated.members:
        backend.commit(Admit(node=member.name, boot=member.boot, has_filter=True))
    backend.unfit["n3"] = replace(backend.vitals("n3"), is_punctual=False)

    refused, warned = console(
        server.path, tmp_path, "cluster timing ultrafast", "cluster timing fastest"
    )

    assert refused.code == Exit.NOT_SAFE
    assert "but the daemon on n3 has no real-time priority " in refused.stderr
    assert warned.code == Exit.DONE
    assert "warning: the daemon on n3 has no real-time priority" in warned.stdout
