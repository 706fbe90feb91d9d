"""Role checks and audit logging for API requests."""

import hashlib
from dataclasses import dataclass

from clusterd.api.errors import forbidden
from clusterd.api.protocol import Done, Fault, Request
from clusterd.model.note import Level, Note
from clusterd.model.user import Role, TokenScope, UserToken

PARAMETER_ROLE = Role.OPERATE
"""The lowest role that may see agent parameters, which can contain passwords."""

_AUDITED_ARGUMENTS = (
    *("node", "nodes", "resource", "name", "balancer", "server", "state", "id"),
    *("if_version", "dry_run", "message", "request_id"),
)
"""The arguments that are logged; others may be long or secret."""
_AUDITED_LENGTH = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class Caller:
    """The authenticated client. With an empty `name`, the request's author is used."""

    name: str = ""
    role: Role
    origin: str
    token: UserToken | None = None
    """The token that identified the caller, on the socket of the web process."""

    @property
    def is_limited(self) -> bool:
        """Whether the caller's token is only for load balancers."""
        return self.token is not None and self.token.scope is TokenScope.LOAD_BALANCERS


def token_digest(secret: str) -> str:
    """Return the digest under which a user token is stored."""
    return hashlib.sha256(secret.encode(errors="replace")).hexdigest()


def may_see_parameters(caller: Caller) -> bool:
    """Return whether the caller may see the values of agent parameters."""
    return caller.role.includes(PARAMETER_ROLE)


def require_role(caller: Caller, verb: str, needed: Role, *, when: str = "") -> None:
    """Raise RequestRefusedError unless the caller has the role `needed`.

    `when` is the condition under which the method needs that role, if any.
    """
    if caller.role.includes(needed):
        return
    raise forbidden(
        f"permission denied: `{verb}` requires role `{needed.value}`"
        f"{when and f' when {when}'};"
        f" user {caller.name} has role `{caller.role.value}`",
        "to change the role, run on a cluster node: clusterctl user create"
        f" {caller.name} --role {needed.value}",
    )


def audit_note(
    caller: Caller,
    request: Request,
    response: Done | Fault,
    *,
    is_agent_read: bool = False,
) -> Note:
    """Return the journal entry that records a request, its author and its outcome."""
    arguments = [
        f"{key}={request.args[key]}"[:_AUDITED_LENGTH]
        for key in _AUDITED_ARGUMENTS
        if request.args.get(key)
    ]
    author = request.author or "unknown user"
    # Agents read and set attributes on every monitor, which would flood the journal.
    # They use the local socket, so a user with a name cannot hide a request this way.
    is_read = is_agent_read and author.startswith("agent ")
    is_agent = not caller.name and (is_read or request.args.get("agent"))
    return Note(
        name="audit",
        level=Level.DEBUG if is_agent else Level.NOTICE,
        text=" ".join(
            [f"{author} requested: {request.verb[:_AUDITED_LENGTH]}", *arguments]
        ),
        fields={
            "origin": caller.origin,
            **({"token_id": caller.token.id} if caller.token else {}),
            "outcome": response.code if isinstance(response, Fault) else "done",
        },
    )
