"""A member with the CA key signs for one without it; a witness's proposals."""

import asyncio

import pytest

from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.host.clock import wall_time
from clusterd.model.membership import Member, MemberKind
from clusterd.model.names import NodeName
from clusterd.net import tls
from clusterd.net.certificate_files import save_ca
from clusterd.net.witness_limits import witness_may_send
from clusterd.raft.entry import Entry, EntryKind
from clusterd.raft.message import Message, MessageKind
from clusterd.state.command import (
    CleanUp,
    Intend,
    IssueToken,
    Proposal,
    Restore,
    RollBackFile,
)
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.wire.command import command_to_bytes

N1, C1, W = map(NodeName, ("n1", "c1", "w"))
REQUEST = tls.signing_request(tls.create_key(), N1)
"""Whoever sends it asks for the name of the voter."""
DIGEST = tls.requested_key_digest(REQUEST)
STATE = Replicated(
    format=FORMAT_2,
    members=(
        Member(name=N1, raft_id=1, address="a:1"),
        Member(name=W, raft_id=2, address="n1", is_witness=True),
        Member(name=C1, raft_id=3, address="n1", is_remote=True, key_digest=DIGEST),
    ),
)


def _sign(directory, sender, request=REQUEST):
    save_ca(directory, tls.create_ca("demo", wall_time()))
    manager = CertificateManager(directory, (), print)
    return asyncio.run(manager.serve_signing(STATE, sender, request))


@pytest.mark.parametrize(
    ("sender", "kind", "raft_id"),
    [(W, MemberKind.WITNESS, 2), (C1, MemberKind.REMOTE, 3)],
)
def test_certificate_has_the_name_kind_and_id_of_the_sender(
    tmp_path, sender, kind, raft_id
):
    certificate = _sign(tmp_path, sender)

    expected = tls.CertifiedMember(name=sender, kind=kind, raft_id=raft_id)
    assert tls.certified_member(certificate) == expected
    extensions = str(tls.load_certificate(certificate).extensions)
    assert "n1" not in extensions
    assert ("serverAuth" in extensions) is (kind is MemberKind.WITNESS)


@pytest.mark.parametrize(
    ("sender", "request_pem", "reason"),
    [
        pytest.param(N1, REQUEST, "only witnesses and remote", id="full member"),
        pytest.param("gone", REQUEST, "only witnesses and remote", id="no member"),
        pytest.param(C1, b"garbage", "invalid certificate signing", id="garbage"),
        pytest.param(
            C1, tls.signing_request(tls.create_key(), C1), "not the key", id="new key"
        ),
    ],
)
def test_signing_request_is_refused(tmp_path, sender, request_pem, reason):
    assert reason in _sign(tmp_path, sender, request_pem).text


def _proposal(command):
    return command_to_bytes(Proposal(request="r", command=command))


@pytest.mark.parametrize(
    ("kind", "data", "is_allowed"),
    [
        (EntryKind.NORMAL, _proposal(CleanUp()), True),
        (EntryKind.NORMAL, _proposal(IssueToken(digest="d", expires_wall=1.0)), False),
        (EntryKind.NORMAL, _proposal(Intend()), False),
        (EntryKind.NORMAL, _proposal(RollBackFile(name="a:B")), False),
        (
            EntryKind.NORMAL,
            _proposal(Restore(saved=Replicated(), fingerprint="", base=0)),
            False,
        ),
        (EntryKind.NORMAL, b"garbage", False),
        (EntryKind.CONF_CHANGE_V2, b"", False),
    ],
)
def test_only_the_proposals_of_a_witness_are_limited(kind, data, is_allowed):
    entries = (Entry(kind=kind, data=data),)

    assert witness_may_send(Message(kind=MessageKind.APP, sender=2, entries=entries))
    proposal = Message(kind=MessageKind.PROP, sender=2, entries=entries)
    assert witness_may_send(proposal) is is_allowed
