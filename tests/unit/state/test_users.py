"""TLS API users in the replicated state."""

from dataclasses import replace

from clusterd.model.user import Role, User
from clusterd.state.command import RemoveUser, SetUser
from clusterd.state.formats import FORMAT_1, FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused
from clusterd.state.users import remove_user, set_user

ALICE = User(name="alice", role=Role.READ, fingerprint="aa", expires_wall=10.0)


def test_recreated_user_loses_the_old_certificate() -> None:
    state, _ = set_user(Replicated(format=FORMAT_2), SetUser(user=ALICE))

    again = replace(ALICE, role=Role.ADMIN, fingerprint="bb")
    state, reply = set_user(state, SetUser(user=again))

    assert isinstance(reply, Accepted)
    assert state.user("aa") is None
    assert state.user("bb") == again
    assert [each.text for each in state.history] == [
        "user alice has role read",
        "user alice has role admin",
    ]


def test_removing_an_unknown_user_is_refused() -> None:
    state, _ = set_user(Replicated(), SetUser(user=ALICE))

    same, reply = remove_user(state, RemoveUser(name="alcie"))

    assert isinstance(reply, Refused)
    assert reply.why is Refusal.UNKNOWN_USER
    assert reply.hint == "existing users: alice"
    assert same.users == (ALICE,)


def test_role_includes_the_lower_roles() -> None:
    assert Role.ADMIN.includes(Role.OPERATE)
    assert Role.READ.includes(Role.READ)
    assert not Role.READ.includes(Role.OPERATE)


def test_format_1_log_replays_with_the_released_history_text() -> None:
    state, _ = set_user(Replicated(format=FORMAT_1), SetUser(user=ALICE))
    state, _ = remove_user(state, RemoveUser(name="alice"))

    texts = [each.text for each in state.history]
    assert texts == ["alice may read", "alice may ask no more"]
