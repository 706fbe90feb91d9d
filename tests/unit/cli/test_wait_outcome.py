"""What a command with `--wait` counts as its own failure."""

import pytest

from clusterd.cli.own_failures import own_failures
from clusterd.state.command import CleanUp
from tests.fakes.console import console

NODES = ("n1", "n2", "n3")


def event(kind, operation, resource, node="n1", transition="1-1"):
    return {
        "kind": kind,
        "operation": operation,
        "resource": resource,
        "node": node,
        "transition": transition,
        "text": "",
        "subjects": [],
    }


STARTED = event("started", "start", "app")
FAILED_START = event("failed", "start", "app")
FAILED_STOP = event("failed", "stop", "app")
CRASH = event("failed", "monitor", "app", transition="")


@pytest.mark.parametrize(
    ("earlier", "events", "names", "expected"),
    [
        ([STARTED], [FAILED_START], (), [FAILED_START]),
        ([FAILED_START], [FAILED_START], (), []),
        ([FAILED_START], [FAILED_START], ("app",), [FAILED_START]),
        ([FAILED_START, STARTED], [FAILED_START], (), [FAILED_START]),
        ([FAILED_START], [FAILED_STOP], (), [FAILED_STOP]),
        ([FAILED_STOP], [FAILED_STOP], ("n1",), [FAILED_STOP]),
        ([], [CRASH, FAILED_START], (), []),
        ([], [CRASH], ("app",), [CRASH]),
        ([CRASH], [STARTED, CRASH], (), [CRASH]),
    ],
)
def test_failure_counts_unless_it_is_a_retry_or_an_independent_crash(
    earlier, events, names, expected
):
    assert list(own_failures(events, earlier, names)) == expected


def test_retry_of_another_resource_does_not_fail_a_move(server, tmp_path):
    backend = server.backend
    server.on_loop(lambda: backend.failing.update((n, "app", "start") for n in NODES))
    console(server.path, tmp_path, "resource create app clusterd:Dummy")
    # The fake runs the retry together with the next change.
    server.on_loop(lambda: backend.commit(CleanUp(resource="app")))

    (moved,) = console(server.path, tmp_path, "move vip n3 --wait")

    assert moved.code == 0, moved.stdout
    assert "note: app failed independently of this change" in moved.stderr


def test_removal_fails_if_the_resource_cannot_be_stopped(server, tmp_path):
    backend = server.backend
    console(server.path, tmp_path, "resource create app clusterd:Dummy")
    server.on_loop(lambda: backend.failing.update((n, "app", "stop") for n in NODES))

    _, removed, other = console(
        server.path,
        tmp_path,
        "resource disable app",
        "resource delete app --wait",
        "move vip n3 --wait",
    )

    assert removed.code == 1, removed.stderr
    assert " applied. " in removed.stdout
    assert "app was removed, but may still be running" in removed.stdout
    assert other.code == 0


def test_timeout_says_that_the_change_is_committed(server, tmp_path):
    server.on_loop(lambda: setattr(server.backend, "is_working", False))

    (created,) = console(
        server.path, tmp_path, "resource create app clusterd:Dummy --wait=0.1s"
    )

    assert created.code == 124
    assert "the change is committed, but the cluster did not reach" in created.stderr
