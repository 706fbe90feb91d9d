"""`clusterctl cluster health` does not contradict `status`."""

import json

import pytest

from tests.fakes.console import console


@pytest.mark.parametrize(
    ("lost", "health", "verdict"),
    [((), "OK", "ok"), (("n3",), "DEGRADED", "warning"), (("n1",), "FAILED", "error")],
)
def test_health_has_a_check_for_the_status(server, tmp_path, lost, health, verdict):
    for each in lost:
        server.backend.lose(each)

    results = console(server.path, tmp_path, "status -o json", "cluster health -o json")

    status, document = (json.loads(each.stdout) for each in results)
    (check,) = (each for each in document["checks"] if each["check"] == "status")
    assert (status["health"], check["verdict"]) == (health, verdict)
    assert all(each["text"] in check["text"] for each in status["problems"][:1])


def test_backup_is_advised_until_one_has_the_current_configuration(server, tmp_path):
    (tmp_path / "phrase").write_text("a long enough passphrase")
    backup = f"cluster backup {tmp_path}/saved --passphrase-file {tmp_path}/phrase"
    health = "cluster health"

    results = console(
        server.path, tmp_path, health, backup, health, "resource stop vip", health
    )

    assert [each.code for each in results] == [0] * 5
    none, current, outdated = (" ".join(e.stdout.split()) for e in results[::2])
    assert "none in the recent history" in none
    assert "with the current configuration" in current
    assert "has changed since" in outdated
    assert outdated.endswith(": ready")
