"""API methods that manage the users of the TLS API."""

from clusterd.api.access_file import Access, format_access_file
from clusterd.api.context import RequestContext
from clusterd.api.errors import request_error, usage_error
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup, Web
from clusterd.model.user import Role, User
from clusterd.state.command import RemoveUser, SetUser
from clusterd.state.local_view import EXTEND_HINT

methods = MethodGroup("Users")

VALIDITY = 365 * 86_400.0
VALIDITY_MAX = 10 * VALIDITY


@methods.request(
    "user-create",
    Role.ADMIN,
    args="name role? valid_for?",
    result="name role expires_wall author since_wall access",
)
async def create_user(context: RequestContext) -> Json:
    """Create a user with a new certificate, revoking their earlier one and tokens.

    `role` is `read` (the default), `operate` or `admin`. `access` is the content of the
    user's access file. The certificate ends no later than the cluster CA.
    """
    state, arguments = context.state(), context.arguments
    context.refuse_on_witness("create a user")
    name, validity = arguments.name("name"), arguments.number("valid_for") or VALIDITY
    if name is None:
        raise usage_error("`name` is missing")
    if not 0 < validity <= VALIDITY_MAX:
        raise usage_error("a user certificate can be valid for at most ten years")
    wall = context.backend.now_wall()
    if (ends := context.backend.live().certificates) is not None:
        if ends.ca_wall <= wall:
            text = "the cluster CA has expired and cannot issue a certificate"
            raise request_error("E-EXPIRED", text, EXTEND_HINT)
        validity = min(validity, ends.ca_wall - wall)
    issued = context.backend.issue_credentials(name, validity)
    user = User(
        name=name,
        role=arguments.role() or Role.READ,
        fingerprint=issued.fingerprint,
        expires_wall=wall + validity,
        author=context.request.author,
        since_wall=wall,
    )
    await context.commit(SetUser(user=user))
    access = Access(
        cluster=state.cluster, user=name, endpoints=issued.endpoints, pem=issued.pem
    )
    return {**_user_document(user), "access": format_access_file(access)}


@methods.request("user-remove", Role.ADMIN, args="name", result="index")
async def remove_user(context: RequestContext) -> Json:
    """Remove a user, which revokes their certificate and tokens immediately."""
    name = context.arguments.text("name")
    wall = context.backend.now_wall()
    command = RemoveUser(name=name, author=context.request.author, wall=wall)
    return {"index": (await context.commit(command)).index}


@methods.request("users", Role.ADMIN, result="users")
async def list_users(context: RequestContext) -> Json:
    """List the users, without their certificates."""
    return {"users": [_user_document(each) for each in context.state().users]}


@methods.request(
    "whoami",
    Role.READ,
    result="name role origin scope? expires_wall?",
    web=Web.LOAD_BALANCERS,
)
async def whoami(context: RequestContext) -> Json:
    """Return the caller's name, role and origin, and the limits of their token."""
    caller, name = context.caller, context.request.author
    found: dict[str, Json] = {
        "name": name,
        "role": caller.role.value,
        "origin": caller.origin,
    }
    if (token := caller.token) is not None:
        found |= {"scope": token.scope.value, "expires_wall": token.expires_wall}
    return found


def _user_document(user: User) -> dict[str, Json]:
    return {
        "name": user.name,
        "role": user.role.value,
        "expires_wall": user.expires_wall,
        "author": user.author,
        "since_wall": user.since_wall,
    }
