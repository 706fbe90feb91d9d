"""Report the certificates and revocation lists of services before and after they end.

Their content is not in the log. Each full member reads its own files, and publishes the
dates of those that need attention in a private attribute. `status`, `cluster health`
and `lb show` on every node therefore get the same result from `expiry_problems`.
"""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import NamedTuple

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.configuration import Configuration
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.inheritance import possible_params
from clusterd.model.load_balancer import LoadBalancer, secrets_of
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.validity import Validity
from clusterd.state.attributes import attributes_of
from clusterd.state.documents import ProblemDocument, Severity
from clusterd.state.hosts import hosts_of
from clusterd.state.load_balancers.followed import address_holder
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import why_stopped
from clusterd.views.certificates import days_text, is_expiring
from clusterd.views.problem_document import problem

ATTRIBUTE = "clusterd-expiry"
WARNING_DAYS = 14
"""ACME clients renew 30 days before the end, so this leaves them time to retry."""
_SHORTEST_WARNING = 3 * 86_400.0
"""Seconds, unless the file is renewed routinely: the warning must outlast a weekend."""
_REPORTED_MAX = 500
_LAST_WALL = 253_402_300_799.0
"""The end of the year 9999, and of what `datetime` can represent."""
_FILE_PARAMETERS = {
    "ca_file": "ca",
    "client_cert": "certificate",
    "server_cert": "certificate",
}
"""The parameters of the built-in agents that name a PEM file, with its kind."""
_NOUNS = {
    "certificate": "certificate",
    "ca": "CA certificate",
    "crl": "revocation list",
}


class PemFile(NamedTuple):
    """A file of the `kind` `certificate`, `ca` or `crl`: a secret's name, or a path."""

    kind: str
    name: str

    @property
    def is_secret(self) -> bool:
        """Whether `name` is that of a secret."""
        return not self.name.startswith("/")


class _User(NamedTuple):
    """A load balancer or primitive with its files; `resource` runs it."""

    resource: ResourceName
    files: tuple[PemFile, ...]
    balancer: LoadBalancer | None = None


@IdentityCache
def _users(configuration: Configuration) -> dict[str, _User]:
    found: dict[str, _User] = {}
    for balancer in configuration.load_balancers:
        used = {name for each in balancer.listeners for name in each.pools}
        pools = [each for each in balancer.pools if each.name in used]
        files = {
            PemFile(key if key in _NOUNS else "certificate", name)
            for uses in (*map(secrets_of, balancer.listeners), *map(secrets_of, pools))
            for name, (_, key) in uses
        }
        found[balancer.name] = _User(balancer.proxy, tuple(sorted(files)), balancer)
    for primitive in configuration.primitives():
        if primitive.agent.provider != "clusterd":
            continue
        files = {
            PemFile(kind, path)
            for params in possible_params(configuration, primitive)
            for key, kind in _FILE_PARAMETERS.items()
            if (path := params.get(key, "")).startswith("/")
        }
        if files:
            found[primitive.name] = _User(primitive.name, tuple(sorted(files)))
    return {name: user for name, user in found.items() if user.files}


def needed_files(configuration: Configuration) -> set[PemFile]:
    """Return the PEM files that load balancers and built-in agents use."""
    return {file for user in _users(configuration).values() for file in user.files}


def expiry_report(
    state: Replicated, node: NodeName, found: Mapping[PemFile, Validity], now: float
) -> AttributeChange | None:
    """Return the change that publishes what `node` has read; None if the log has it."""
    reports = _reports(state).values()
    due = [
        (file, _with_renewal(each, [e[file] for e in reports if file in e]))
        for file, each in found.items()
        # A short-lived file is always published, so that its renewal can be recognized.
        if _verdict(each, now) or each.lifetime < 4 * _SHORTEST_WARNING
    ]
    due.sort(key=lambda each: (each[1].expires_wall, each[0]))
    value = json.dumps(due[:_REPORTED_MAX]) if due else None
    kind = AttributeKind.PRIVATE
    if value == attributes_of(state.status, node, kind).get(ATTRIBUTE):
        return None
    return AttributeChange(node=node, name=ATTRIBUTE, kind=kind, value=value)


def _with_renewal(new: Validity, known: list[Validity]) -> Validity:
    """Mark a file that follows one of a similar lifetime, or that a node has marked."""
    is_renewed = any(
        each.is_renewed
        if each.expires_wall == new.expires_wall
        else each.expires_wall < new.expires_wall
        and new.lifetime / 2 <= each.lifetime <= 2 * new.lifetime
        for each in known
    )
    return new._replace(is_renewed=is_renewed)


def _read_reports(state: Replicated) -> dict[NodeName, dict[PemFile, Validity]]:
    """Return what each online full member has published, if anything."""
    found: dict[NodeName, dict[PemFile, Validity]] = {}
    for member in state.full_members:
        own = attributes_of(state.status, member.name, AttributeKind.PRIVATE)
        if member.state is MemberState.ONLINE and ATTRIBUTE in own:
            with suppress(ValueError, TypeError):  # Any agent can set an attribute.
                found[member.name] = {
                    PemFile(*file): Validity(
                        float(begin), float(end), float(span), *flags[:2]
                    )
                    for file, (begin, end, span, *flags) in json.loads(own[ATTRIBUTE])
                }
    return found


_reports = IdentityCache(_read_reports, kept=2)


def expiry_problems(
    state: Replicated, now_wall: float, only: str | None = None
) -> Iterator[ProblemDocument]:
    """Yield a warning for each file that ends soon, and an error for each invalid one.

    `only` selects one load balancer or resource. Those that are disabled are left out.
    """
    if not (reports := _reports(state)):
        return
    users = _users(state.configuration)
    for name in users if only is None else users.keys() & {only}:
        user = users[name]
        top = state.configuration.top_of(user.resource)
        if top is None or why_stopped(top, state):
            continue
        nodes = [each for each in _relevant_nodes(state, user) if each in reports]
        for file in user.files:
            found = {e: reports[e][file] for e in nodes if file in reports[e]}
            if found and (document := _problem(name, file, found, now_wall)):
                yield document


def is_expiry_outage(state: Replicated, found: ProblemDocument) -> bool:
    """Tell whether a problem says that TLS connections of a load balancer fail."""
    is_invalid = (found["kind"], found["severity"]) == ("certificate", "error")
    return is_invalid and found["what"] in state.balancers


def _relevant_nodes(state: Replicated, user: _User) -> list[NodeName]:
    """Return the nodes whose files count: for a load balancer, that of its clients."""
    if (balancer := user.balancer) is None:
        return [each.name for each in hosts_of(state, user.resource)]
    known = state.balancers.get(balancer.name)
    holder = None if known is None else address_holder(state, balancer, known)
    if holder is None or state.is_remote(holder):
        return [each.name for each in state.full_members]
    return [holder]


def _verdict(validity: Validity, now_wall: float) -> tuple[Severity, str] | None:
    left = validity.expires_wall - now_wall
    if left <= 0:
        return "error", "has expired"
    if now_wall < validity.begins_wall:
        return "error", "is not valid yet"
    is_soon = left <= _SHORTEST_WARNING and not validity.is_renewed
    if is_soon or is_expiring(left, validity.lifetime, WARNING_DAYS):
        return "warning", f"expires in {days_text(left)}"
    return None


def _problem(
    name: str, file: PemFile, found: Mapping[NodeName, Validity], now_wall: float
) -> ProblemDocument | None:
    validity = min(found.values(), key=lambda each: each.expires_wall)
    if (verdict := _verdict(validity, now_wall)) is None:
        return None
    severity, when = verdict
    text = f"the {_NOUNS[file.kind]} {file.name} of {name} {when}"
    if now_wall < validity.begins_wall:
        cause = f"it is valid from {format_utc(validity.begins_wall)}"
    else:
        part = "an issuer's certificate in it" if validity.ends_with_issuer else "it"
        verb = "is" if now_wall < validity.expires_wall else "was"
        cause = f"{part} {verb} valid until {format_utc(validity.expires_wall)}"
    hint = f"renew it, then: clusterctl secret set {file.name}"
    if not file.is_secret:
        hint = f"renew the file on {abbreviate(sorted(found))}"
    return problem("certificate", severity, name, text, cause, hint)


def format_utc(wall: float) -> str:
    """Format a Unix time as a date and time in UTC."""
    time = datetime.fromtimestamp(min(max(0.0, wall), _LAST_WALL), UTC)
    return f"{time:%Y-%m-%d %H:%M} UTC"
