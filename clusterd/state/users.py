"""Apply the commands that add, change and remove TLS API users.

Their history entries are an audit trail. Replaying a log of format 1 therefore gives
the text that version 0.1.0 recorded.
"""

from dataclasses import replace

from clusterd.state.command import ExpireUsers, RemoveUser, SetUser
from clusterd.state.formats import FORMAT_2
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply
from clusterd.state.user_tokens import without_tokens_of

USERS_MAX = 1_000


def set_user(state: Replicated, command: SetUser) -> tuple[Replicated, Reply]:
    """Add a user, or replace the user of that name and revoke their tokens."""
    user = command.user
    others = [each for each in state.users if each.name != user.name]
    if len(others) >= USERS_MAX:
        text = (
            f"cannot add the user: the cluster already has the maximum of {USERS_MAX}"
            " users"
        )
        return state, Refused(why=Refusal.BUSY, text=text)
    users = sorted((*others, user), key=lambda each: each.name)
    text = f"user {user.name} has role {user.role.value}"
    if state.format < FORMAT_2:
        text = f"{user.name} may {user.role.value}"
    event = entry("user-set", text, user.since_wall, author=user.author)
    changed = replace(without_tokens_of(state, user.name), users=tuple(users))
    return accept(changed, event)


def expire_users(state: Replicated, command: ExpireUsers) -> tuple[Replicated, Reply]:
    """End the validity of certificates. Roles and tokens stay."""
    users = tuple(
        replace(each, expires_wall=min(each.expires_wall, command.wall))
        if each.fingerprint in command.fingerprints
        else each
        for each in state.users
    )
    return accept(replace(state, users=users))


def remove_user(state: Replicated, command: RemoveUser) -> tuple[Replicated, Reply]:
    """Remove a user, which revokes the user's certificate and tokens."""
    if all(each.name != command.name for each in state.users):
        known = ", ".join(each.name for each in state.users)
        return state, Refused(
            why=Refusal.UNKNOWN_USER,
            text=f'no user "{command.name}"',
            hint=f"existing users: {known}" if known else "there are no users",
        )
    text = f"user {command.name} removed"
    if state.format < FORMAT_2:
        text = f"{command.name} may ask no more"
    event = entry("user-removed", text, command.wall, author=command.author)
    users = tuple(each for each in state.users if each.name != command.name)
    return accept(replace(without_tokens_of(state, command.name), users=users), event)
