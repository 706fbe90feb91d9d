"""The receiver checks a member's destructive request against its own state."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from clusterd.daemon.engine.full import Engine
from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.daemon.membership.destroy import DestroyProtocol
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.dispatch import PeerDispatcher
from clusterd.model.membership import Member
from clusterd.state.formats import FORMAT_1, FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.wire import peer_calls as calls
from clusterd.wire.peer_calls import Secret
from tests.fakes.backend import FakeBackend

SECRET = calls.SECRET.prefix + calls.SECRET.request.encode(Secret(name="db", value="x"))


class IdleEngine:
    """An engine whose log does not advance."""

    wait_until = Engine.wait_until
    has_leader = Engine.has_leader
    identity = SimpleNamespace(name="n1", is_remote=False)

    def __init__(self, state, leader):
        self.state = lambda: state
        self.machine = SimpleNamespace(facts=lambda _: SimpleNamespace(leader=leader))
        self.runtime = SimpleNamespace(changed=lambda _: asyncio.Event().wait())


def _ask(directory, payload, state, leader="n2"):
    """Return the response (None if pending) and whether the node deletes its data."""

    async def scenario():
        engine, notes = IdleEngine(state, leader), []
        destroying = DestroyProtocol(engine)
        paths = Paths(data=directory, secrets=directory / "secrets")
        own = CertificateManager(paths.keys, (), notes.append)
        dispatcher = PeerDispatcher(engine, notes.append)
        add = dispatcher.handlers.add
        add(calls.ROTATE_CA, own.serve_stage)
        add(calls.LEGACY_DESTROY, destroying.serve_legacy_destroy)
        add(calls.DESTROYED, lambda sender, _: destroying.serve_applied(sender))
        answering = asyncio.ensure_future(dispatcher.serve("n2", payload))
        deleting = asyncio.ensure_future(destroying.wait())
        await asyncio.wait(
            [answering], timeout=0.1 if payload == calls.DESTROYED.prefix else 10
        )
        await asyncio.wait([deleting], timeout=0.05)
        return answering.result() if answering.done() else None, deleting.done()

    return asyncio.run(scenario())


@pytest.mark.parametrize(
    "payload", [SECRET, calls.LEGACY_DESTROY.prefix, calls.ROTATE_CA.prefix]
)
def test_node_without_a_leader_refuses_changes(tmp_path, payload):
    answer = _ask(tmp_path, payload, Replicated(format=FORMAT_1), leader=None)

    assert answer == (b"it has no quorum", False)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    "payload",
    [
        SECRET,
        calls.ROTATE_CA.prefix,
        calls.FENCE.prefix,
        calls.PROXY_CHECK.prefix,
    ],
)
def test_witness_may_not_change_keys_or_run_programs(tmp_path, payload):
    witness = Member(name="n2", raft_id=2, address="a:1", is_witness=True)

    answer = _ask(tmp_path, payload, Replicated(format=FORMAT_2, members=(witness,)))

    assert answer == (b"a witness may not make this request", False)
    assert list(tmp_path.iterdir()) == []


def test_legacy_destroy_is_accepted_only_before_format_2(tmp_path):
    before = _ask(tmp_path, calls.LEGACY_DESTROY.prefix, Replicated(format=FORMAT_1))
    after = _ask(tmp_path, calls.LEGACY_DESTROY.prefix, Replicated(format=FORMAT_2))

    assert before == (calls.DONE, True)
    assert after == (b"this cluster can be destroyed only through its log", False)


def test_legacy_destroy_is_refused_while_resources_run(tmp_path):
    state = replace(FakeBackend.with_nodes("n1", "n2", "n3").state(), format=FORMAT_1)

    answer, is_deleting = _ask(tmp_path, calls.LEGACY_DESTROY.prefix, state)

    assert b"would be left running" in answer
    assert not is_deleting


def test_claim_that_the_cluster_was_destroyed_deletes_nothing(tmp_path):
    state = Replicated(format=FORMAT_2)

    assert _ask(tmp_path, calls.DESTROYED.prefix, state) == (None, False)


def test_failed_wait_for_the_log_is_not_taken_for_a_destruction():
    class FailingEngine(IdleEngine):
        async def wait_until(self, _condition):
            raise OSError("the log cannot be read")

    async def scenario():
        await DestroyProtocol(FailingEngine(Replicated(format=FORMAT_2), "n2")).wait()

    with pytest.raises(OSError, match="cannot be read"):
        asyncio.run(scenario())
