"""Warn before the token of the Octavia provider expires, and after it has."""

from clusterd.model.user import Role, TokenKind, TokenScope
from clusterd.state.documents import ProblemDocument, Severity
from clusterd.state.replicated import Replicated
from clusterd.views.certificates import is_expiring
from clusterd.views.problem_document import problem

_WARNING_DAYS = 14


def provider_token_problems(
    state: Replicated, now_wall: float
) -> list[ProblemDocument]:
    """Report that the Octavia provider's token has expired or expires soon.

    The token in use is unknown, so this checks the one that expires last.
    """
    if not state.api_balancers or not state.configuration.api_settings.neutron_subnets:
        return []
    tokens = [
        e for e in state.user_tokens if e.kind is TokenKind.API and e.role is Role.ADMIN
    ]
    fitting = [e for e in tokens if e.scope is TokenScope.LOAD_BALANCERS] or tokens
    last = max(fitting, key=lambda each: each.expires_wall, default=None)
    severity: Severity = "warning"
    if last is None or last.expires_wall <= now_wall:
        text = "the Octavia provider has no valid token: tenants' changes stay pending"
        severity = "error"
    elif is_expiring(
        last.expires_wall - now_wall, last.expires_wall - last.since_wall, _WARNING_DAYS
    ):
        text = f"the token of the Octavia provider expires within {_WARNING_DAYS} days"
    else:
        return []
    hint = (
        f"clusterctl user token {last.user if last else 'USER'} --only load-balancers,"
        " and copy it to Octavia's token_file"
    )
    return [problem("provider-token", severity, "load-balancer-api", text, hint=hint)]
