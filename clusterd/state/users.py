"""Apply the commands that add, change and remove remote API users."""

from dataclasses import replace

from clusterd.state.command import RemoveUser, SetUser
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply

USERS_MAX = 1_000


def set_user(state: Replicated, command: SetUser) -> tuple[Replicated, Reply]:
    """Add a user, or replace the user of that name."""
    user = command.user
    others = [each for each in state.users if each.name != user.name]
    if len(others) >= USERS_MAX:
        text = f"the limit of {USERS_MAX} users is reached"
        return state, Refused(why=Refusal.BUSY, text=text)
    users = sorted((*others, user), key=lambda each: each.name)
    event = entry(
        "user-set",
        f"user {user.name} has role {user.role.value}",
        user.since_wall,
        author=user.author,
    )
    changed = replace(state, users=tuple(users))
    return accept(changed, event)


def remove_user(state: Replicated, command: RemoveUser) -> tuple[Replicated, Reply]:
    """Remove a user, which revokes the user's certificate."""
    if all(each.name != command.name for each in state.users):
        known = ", ".join(each.name for each in state.users)
        return state, Refused(
            why=Refusal.UNKNOWN_USER,
            text=f'no user "{command.name}"',
            hint=f"existing users: {known}" if known else "there are no users",
        )
    event = entry(
        "user-removed",
        f"user {command.name} removed",
        command.wall,
        author=command.author,
    )
    users = tuple(each for each in state.users if each.name != command.name)
    return accept(replace(state, users=users), event)
