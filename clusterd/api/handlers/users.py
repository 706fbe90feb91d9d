"""API methods that manage the users of the remote API."""

from clusterd.api.access import Access, access_text
from clusterd.api.arguments import Arguments
from clusterd.api.asked import Asked
from clusterd.api.faults import usage
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup
from clusterd.model.user import Role, User
from clusterd.state.command import RemoveUser, SetUser

methods = MethodGroup("Users")

VALIDITY = 365 * 86_400.0
VALIDITY_MAX = 10 * VALIDITY


@methods.request(
    "user-create",
    Role.ADMIN,
    args="name role? valid_for?",
    result="name role expires_wall author since_wall access",
)
async def create_user(asked: Asked) -> Json:
    """Create a user with a new certificate, revoking any earlier one of that name.

    `role` is `read` (the default), `operate` or `admin`. `access` is the content of the
    user's access file.
    """
    state, arguments = asked.state(), asked.arguments
    name, life = arguments.name("name"), arguments.number("valid_for") or VALIDITY
    if name is None:
        raise usage("`name` is missing")
    if not 0 < life <= VALIDITY_MAX:
        raise usage("a user is valid for at most ten years")
    wall = asked.door.now_wall()
    issued = asked.door.credentials(name, life)
    user = User(
        name=name,
        role=_parse_role(arguments),
        fingerprint=issued.fingerprint,
        expires_wall=wall + life,
        author=asked.request.author,
        since_wall=wall,
    )
    await asked.commit(SetUser(user=user))
    access = Access(
        cluster=state.cluster, user=name, doors=issued.doors, pem=issued.pem
    )
    return {**_user_document(user), "access": access_text(access)}


@methods.request("user-remove", Role.ADMIN, args="name", result="index")
async def remove_user(asked: Asked) -> Json:
    """Remove a user, which revokes their certificate immediately."""
    name = asked.arguments.text("name")
    wall = asked.door.now_wall()
    command = RemoveUser(name=name, author=asked.request.author, wall=wall)
    return {"index": (await asked.commit(command)).index}


@methods.request("users", Role.ADMIN, result="users")
async def list_users(asked: Asked) -> Json:
    """List the users, without their certificates."""
    return {"users": [_user_document(each) for each in asked.state().users]}


@methods.request("whoami", Role.READ, result="name role origin")
async def whoami(asked: Asked) -> Json:
    """Return the caller's name, role and origin."""
    caller = asked.caller
    return {
        "name": asked.request.author,
        "role": caller.role.value,
        "origin": caller.origin,
    }


def _parse_role(arguments: Arguments) -> Role:
    text = arguments.optional_text("role") or Role.READ.value
    try:
        return Role(text)
    except ValueError:
        roles = ", ".join(each.value for each in Role)
        raise usage(f'no role "{text}"', f"there are: {roles}") from None


def _user_document(user: User) -> dict[str, Json]:
    return {
        "name": user.name,
        "role": user.role.value,
        "expires_wall": user.expires_wall,
        "author": user.author,
        "since_wall": user.since_wall,
    }
