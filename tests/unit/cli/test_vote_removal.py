"""A command that removes a vote returns when Raft no longer counts it."""

import asyncio
from dataclasses import replace

import pytest

from clusterd.api.authorization import Caller
from clusterd.api.context import RequestContext
from clusterd.api.errors import RequestRefusedError
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Exit, Request
from clusterd.model.user import Role
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console


@pytest.mark.parametrize("command", ["quorum vote n3 off", "node remove n3 --yes"])
def test_command_waits_for_raft(server, tmp_path, command):
    backend, view, polls = server.backend, server.backend.live, [True] * 20
    backend.lose("n3")
    backend.settle()

    def live():
        is_behind = "n3" not in view().voters and bool(polls) and polls.pop()
        return replace(view(), has_former_voters=is_behind)

    backend.live = live

    (result,) = console(server.path, tmp_path, f"{command} --timeout 60s")

    assert (result.code, polls) == (0, [])
    assert "still counts" not in result.stdout + result.stderr


def test_timeout_is_an_error_also_for_a_repeated_request():
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    view = replace(backend.live(), has_former_voters=True)
    backend.live = lambda: view
    context = RequestContext(
        request=Request(verb="vote", args={"node": "n3", "on": False}),
        caller=Caller(role=Role.ADMIN, origin="test"),
        backend=backend,
        deadline=0.0,
    )

    for _ in range(2):
        with pytest.raises(RequestRefusedError, match="still counts") as raised:
            asyncio.run(METHODS["vote"].run(context, None))
        assert raised.value.fault.exit is Exit.TIMEOUT
        assert not backend.state().member("n3").has_vote
