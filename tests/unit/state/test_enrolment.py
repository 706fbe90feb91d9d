"""Join tokens, the claims of remote members, and conversion."""

from dataclasses import replace

import pytest

from clusterd.config.loader import load
from clusterd.model.membership import MemberKind
from clusterd.model.names import NodeName
from clusterd.state.apply import apply
from clusterd.state.attributes import attributes_of
from clusterd.state.command import (
    AddMember,
    Admit,
    Command,
    Found,
    IssueToken,
    Proposal,
    RemoveMember,
    RevokeToken,
    SetAddress,
    SetVote,
)
from clusterd.state.enrolment import TOKENS_KEPT, may_hold_ca_key
from clusterd.state.formats import FORMAT_1, FORMAT_2
from clusterd.state.history import HISTORY_KEPT, REMOTE_QUOTA, append_history, entry
from clusterd.state.replicated import ConfigVersion, Replicated
from clusterd.state.reply import Accepted, Refused, Reply

N1, N2, C1 = map(NodeName, ("n1", "n2", "c1"))
CONFIGURATION = """
# c1 is only named in this comment.
nodes:
  gpu1.example.org: {kind: remote}
  n5: {}
  db7.example.org: {}
resources:
  vip: {agent: "clusterd:VIP", params: {ip: 192.0.2.100/24}}
constraints:
  location:
    - {resource: vip, node: db7.example.org, score: 10}
"""


class Log:
    """A cluster with the voter n1 and the tokens `remote` (two uses) and `full`."""

    def __init__(self, log_format: int = FORMAT_2) -> None:
        self.state = Replicated()
        self.must(
            Found(
                cluster="demo",
                node=N1,
                address="192.0.2.1:7447",
                raft_id=1,
                wall=0.0,
                format=log_format,
            )
        )
        self.must(Admit(node=N1, boot="b"))
        self.token("full")
        if log_format >= FORMAT_2:
            self.token(
                "remote", kind=MemberKind.REMOTE, uses=2, labels=(("role", "c"),)
            )

    def commit(self, command: Command) -> Reply:
        proposal = Proposal(request="", command=command)
        self.state, reply = apply(self.state, self.state.index + 1, proposal)
        return reply

    def must(self, command: Command) -> int:
        reply = self.commit(command)
        assert isinstance(reply, Accepted), reply
        return reply.detail

    def refusal(self, command: Command) -> str:
        before = self.state
        reply = self.commit(command)
        assert isinstance(reply, Refused)
        assert replace(self.state, index=before.index) == before
        return reply.text

    def token(self, digest: str, **fields) -> None:
        self.must(IssueToken(digest=digest, expires_wall=100.0, **fields))

    def configure(self, text: str) -> None:
        loaded = load(text, file="cluster.yaml", metadata=None)
        assert loaded.configuration is not None, loaded.diagnostics
        version = ConfigVersion(version=1, text=text, author="", message="", wall=0.0)
        self.state = replace(
            self.state, configuration=loaded.configuration, versions=(version,)
        )


def join(node: str, token: str = "remote", **fields) -> AddMember:  # noqa: S107  # A digest.
    claims = {"address": "192.0.2.50:7447", "version": "0.2.0", "key_digest": node}
    return AddMember(token_digest=token, node=NodeName(node), **claims | fields)


def test_remote_token_enrols_labelled_members_until_it_is_used_up():
    log = Log()
    ids = [log.must(join("c1")), log.must(join("c2"))]

    assert ids == [2, 3]
    assert [(m.name, m.has_vote) for m in log.state.remotes] == [
        ("c1", False),
        ("c2", False),
    ]
    assert attributes_of(log.state.status, C1) == {"role": "c"}
    assert "no uses left" in log.refusal(join("c3"))


def test_only_the_same_key_can_repeat_a_join_and_that_costs_no_use():
    log = Log()
    first = log.must(join("c1"))

    assert "already a member" in log.refusal(join("c1", key_digest="other"))
    assert log.must(join("c1")) == first
    assert log.must(join("c2")) == first + 1


def test_second_holder_of_a_single_use_token_cannot_repeat_the_join():
    log = Log()
    log.must(join("n2", "full"))

    assert "already a member" in log.refusal(join("n2", "full", key_digest="other"))


def test_token_of_one_kind_does_not_repeat_the_join_of_another():
    log = Log()
    log.must(join("c1"))

    assert "already a member" in log.refusal(join("c1", "full"))
    assert "already a member" in log.refusal(join("n1"))


def test_member_cannot_become_a_new_member_by_asking_for_its_certificate():
    log = Log()
    old = log.must(join("c1"))
    log.must(RemoveMember(node=C1))

    assert "not a member" in log.refusal(join("c1", raft_id=old))
    assert log.must(join("c1")) == old + 1


def test_token_fixes_the_kind():
    log = Log()
    log.token("witness", kind=MemberKind.WITNESS)
    log.must(join("w", "witness"))

    assert log.state.members[-1].kind is MemberKind.WITNESS
    assert "cannot enrol a witness" in log.refusal(join("c1", is_witness=True))


@pytest.mark.parametrize(
    ("log_format", "has_key"), [(FORMAT_1, True), (FORMAT_2, False)]
)
def test_witness_holds_the_ca_key_only_until_the_upgrade_is_finalized(
    log_format, has_key
):
    log = Log(log_format)
    log.must(join("w", "full", is_witness=True))

    assert may_hold_ca_key(log.state.members[-1], log.state) is has_key


def test_revoked_token_enrols_nobody_and_its_members_stay():
    log = Log()
    log.must(join("c1"))
    log.must(RevokeToken(digest="remote"))

    assert "unknown" in log.refusal(join("c2"))
    assert [each.digest for each in log.state.tokens] == ["full"]
    assert log.state.member(C1) is not None


def test_remote_cannot_take_the_short_name_of_another():
    log = Log()
    log.must(join("c1.east"))

    assert "mistaken for that of member c1.east" in log.refusal(join("C1"))
    assert log.must(join("c1.west"))


def test_single_use_tokens_do_not_push_out_a_token_for_many_hosts():
    log = Log()
    for number in range(2 * TOKENS_KEPT):
        log.token(str(number))

    assert len(log.state.tokens) == TOKENS_KEPT
    assert log.must(join("c1"))


@pytest.mark.parametrize(
    ("name", "claims", "reason"),
    [
        ("user:root", {}, "name is invalid"),
        ("c" * 65, {}, "name is invalid"),
        ("N1.example.org", {}, "mistaken for that of member n1"),
        ("n5", {}, "mentions n5"),
        ("DB7", {}, "mentions DB7"),
        ("c1", {"version": "1\n2"}, "invalid clusterd version"),
        ("c1", {"key_digest": ""}, "public key"),
        ("c1", {"address": "n1:7447"}, "not an IP address"),
        ("c1", {"address": "192.0.2.7:1,192.0.2.1:1"}, "not an IP address"),
        ("c1", {"address": "[::ffff:c000:201]:1"}, "not an IP address"),
        ("c1", {"address": "192.0.2.1:9"}, "address of n1"),
        ("c1", {"address": "192.0.2.100:9"}, "address of resource vip"),
        ("c1", {"address": "127.0.0.1:9"}, "not a routable"),
        ("c1", {"address": "[fe80::1]:9"}, "not a routable"),
        ("c1", {"address": "0.0.0.0:9"}, "not a routable"),
    ],
)
def test_remote_member_with_a_bad_claim_is_refused(name, claims, reason):
    log = Log()
    log.configure(CONFIGURATION)

    assert reason in log.refusal(join(name, **claims))


def test_name_declared_as_remote_needs_a_remote_token():
    log = Log()
    log.configure(CONFIGURATION)

    assert "kind: remote" in log.refusal(join("gpu1", "full"))
    assert log.must(join("gpu1"))
    assert log.must(join("c1", address="[2001:db8::1]:7447"))


def test_remote_member_gets_no_vote():
    log = Log()
    log.must(join("c1"))

    assert "cannot vote" in log.refusal(SetVote(node=C1, has_vote=True))


def test_conversion_keeps_the_id_and_session_of_an_online_non_voter():
    log = Log()
    raft_id = log.must(join("n2", "full"))
    log.must(Admit(node=N2, boot="b"))
    log.token("convert", kind=MemberKind.REMOTE, converts="n2")
    conversion = join("n2", "convert", raft_id=raft_id)

    assert "is a voter" in log.refusal(conversion)
    log.must(SetVote(node=N2, has_vote=False))
    assert "already a member" in log.refusal(join("n2", raft_id=raft_id))
    assert "only converts n2" in log.refusal(join("c1", "convert"))
    before = log.state.members[-1]

    assert log.must(conversion) == log.must(conversion) == raft_id
    assert log.state.remotes == (replace(before, is_remote=True),)


def test_events_of_remote_members_leave_room_for_the_others():
    log = Log()
    log.must(join("c1"))
    own = [entry("started", f"own {n}", 0.0, node="n1") for n in range(HISTORY_KEPT)]
    state = append_history(log.state, *own)
    for number in range(HISTORY_KEPT):
        state = append_history(state, entry("started", str(number), 0.0, node="c1"))

    assert [each.text for each in state.history] == [
        *(each.text for each in own[REMOTE_QUOTA:]),
        *map(str, range(HISTORY_KEPT - REMOTE_QUOTA, HISTORY_KEPT)),
    ]


def test_witness_gets_a_new_certificate_only_with_its_key_and_a_witness_token():
    log = Log()
    for digest in ("first", "second"):
        log.token(digest, kind=MemberKind.WITNESS)
    number = log.must(join("w", "first"))
    members = log.state.members

    assert "not for a witness" in log.refusal(join("w", "full", raft_id=number))
    other_key = join("w", "second", raft_id=number, key_digest="other")
    assert "not recorded this key" in log.refusal(other_key)
    assert log.must(join("w", "second", raft_id=number)) == number
    assert log.state.members == members
    assert "already used" in log.refusal(join("w2", "second"))


def test_address_of_a_remote_member_is_checked_as_when_it_joined():
    log = Log()
    log.must(join("c1"))

    assert "address of n1" in log.refusal(SetAddress(node=C1, address="192.0.2.1:7447"))
    log.must(SetAddress(node=C1, address="192.0.2.51:7447"))
    assert [each.address for each in log.state.remotes] == ["192.0.2.51:7447"]
