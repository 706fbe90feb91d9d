"""The sending end of peer requests: their bytes, and a typed failure for each node."""

import asyncio
import zlib
from types import SimpleNamespace

import pytest

from clusterd.daemon.identity import NodeIdentity
from clusterd.daemon.membership.enrolment import create_cluster
from clusterd.daemon.membership.full import FullMembership
from clusterd.daemon.membership.remote import RemoteMembership
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.dispatch import PeerDispatcher
from clusterd.model.membership import Member
from clusterd.net.errors import PeerUnreachableError
from clusterd.state.replicated import Replicated
from clusterd.wire import peer_calls as calls
from clusterd.wire.peer_calls import Cause, Failure, Secret

MEMBERS = (
    Member(name="n2", raft_id=2, address="a:1"),
    Member(name="r1", raft_id=3, address="b", is_remote=True),
)


class Network:
    """An engine whose peers give fixed responses; the others are unreachable."""

    identity = SimpleNamespace(name="n1", is_remote=False)

    def __init__(self, **responses):
        self.responses, self.sent = responses, []
        self.calls = PeerDispatcher(self, print)

    def state(self):
        return Replicated(members=MEMBERS)

    async def request(self, node, body, seconds):
        self.sent.append(body)
        if node not in self.responses:
            raise PeerUnreachableError(node, "no route")
        return self.responses[node]

    def call(self, call, node, request):
        return asyncio.run(self.calls.call(call, node, request))


@pytest.mark.parametrize(
    ("call", "argument", "body"),
    [
        (calls.USAGE, None, b"usage"),
        (calls.VITALS, "", b"vitals"),
        (calls.CAMPAIGN, "", b"lead"),
        (calls.RELOAD, ("guard", "runner"), b"reload guard runner"),
        (calls.KILL_AGENT, "3.7", b"end 3.7"),
        (calls.LEGACY_DESTROY, "alice", b"forget alice"),
        (calls.ANNOUNCE_ADDRESS, "a:1", b"address:a:1"),
        (calls.SECRET, Secret(name="a", value="b"), b'secret {"name":"a","value":"b"}'),
    ],
)
def test_request_has_the_bytes_of_the_released_versions(call, argument, body):
    network = Network()

    network.call(call, "n2", argument)

    assert network.sent == [body]
    assert call.request.decode(body.removeprefix(call.prefix)) == argument


@pytest.mark.parametrize(
    ("call", "response", "cause", "text"),
    [
        (calls.BUILDS, b"{}", Cause.UNSUPPORTED, "its clusterd version cannot report"),
        (calls.FACTS, b"{}", Cause.UNSUPPORTED, "its clusterd version cannot report"),
        (calls.BUILDS, b"it has no quorum", Cause.REFUSED, "it has no quorum"),
        (calls.DESTROYED, b"a\n\x1b[2J", Cause.REFUSED, "a \\x1b[2J"),
        (calls.BUILDS, b'{"new":1}', Cause.UNDECODABLE, "invalid response: "),
        (calls.DESTROYED, b"", Cause.UNDECODABLE, "invalid response: "),
        (calls.FACTS, zlib.compress(b"{}")[:-1], Cause.UNDECODABLE, "invalid response"),
    ],
)
def test_response_without_a_result_is_classified(call, response, cause, text):
    failure = Network(n2=response).call(call, "n2", None)

    assert (failure.cause, failure.text[: len(text)]) == (cause, text)


def test_secret_is_not_sent_to_a_remote_member():
    network = Network(r1=calls.DONE)

    failure = network.call(calls.SECRET, "r1", Secret(name="a", value="b"))

    assert (failure.cause, network.sent) == (Cause.UNSUPPORTED, [])


def test_response_of_a_remote_member_is_not_trusted():
    usage = b'[{"cpu":1.0,"instance":"\\u001b","memory":1,"node":"a","pids":[]}]'
    network = Network(n2=usage, r1=usage)

    assert network.call(calls.USAGE, "n2", None)[0].instance == "\x1b"
    assert network.call(calls.USAGE, "r1", None)[0].instance.isprintable()


@pytest.mark.parametrize("at_once", [0, 1])
def test_gather_has_an_outcome_for_each_node_and_serves_itself_locally(at_once):
    network = Network(r1=calls.DONE)
    network.calls.handlers.add(
        calls.KILL_AGENT, lambda *given: asyncio.sleep(0, Failure(" ".join(given)))
    )
    requests = {"r1": "a", "n1": "b", "n2": "c"}

    found = asyncio.run(network.calls.gather(calls.KILL_AGENT, requests, at_once))

    assert list(found.by_node.items()) == [
        ("r1", None),
        ("n1", Failure("n1 b")),
        ("n2", Failure("no route", Cause.UNREACHABLE)),
    ]
    assert network.sent == [b"end a", b"end c"]
    assert found.round_trips.keys() == {"r1", "n2"}


def test_gather_raises_the_exception_of_the_local_handler():
    async def fail(*_):
        raise OSError("disk full")

    network = Network()
    network.calls.handlers.add(calls.USAGE, fail)

    with pytest.raises(OSError, match="disk full"):
        asyncio.run(network.calls.gather(calls.USAGE, {"n1": None, "n2": None}))


@pytest.mark.parametrize("is_remote", [False, True])
def test_member_has_a_handler_for_every_request_that_it_serves(tmp_path, is_remote):
    paths = Paths(data=tmp_path, run=tmp_path)
    identity = NodeIdentity(
        cluster="c", name="n1", raft_id=1, address="127.0.0.1:1", timing="default"
    )
    create_cluster(paths, identity)

    async def served():
        if is_remote:
            member = RemoteMembership(paths, identity, print, print)
        else:
            links = (identity.address,)
            member = FullMembership(paths, identity, print, print, None, links)
        await member.engine.stop()
        return member.engine.calls.handlers._functions.keys()

    declared = {
        prefix
        for prefix, call in calls.CALLS.items()
        if (call.on_remote if is_remote else call.on_full)
    }
    # `Lifecycle` serves a conversion, because it replaces the membership.
    assert declared - {calls.CONVERT.prefix} <= asyncio.run(served())
