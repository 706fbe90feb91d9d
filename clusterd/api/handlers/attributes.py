"""API methods for node attributes, cluster attributes and tickets.

Agents call them through the `crm_*` tools, up to ten times per action, so one
response contains everything a tool needs.
"""

from dataclasses import replace
from typing import cast

from clusterd.api.arguments import Arguments, known_node, known_resource
from clusterd.api.change import Change, commit_change
from clusterd.api.context import RequestContext
from clusterd.api.errors import not_finalized, usage_error
from clusterd.api.handlers.nodes import standby
from clusterd.api.protocol import Json, Request
from clusterd.api.registry import CHANGE_RESULT, MethodGroup
from clusterd.model.attribute import NAME_MAX, VALUE_MAX, AttributeChange, AttributeKind
from clusterd.model.names import NodeName
from clusterd.model.status import HoldKind
from clusterd.model.user import Role
from clusterd.policy.live.cib_configuration import options
from clusterd.state.command import ClearHold, SetAttributes
from clusterd.state.documents import AttributeDocument
from clusterd.state.formats import FORMAT_1
from clusterd.state.local_view import LocalView
from clusterd.state.replicated import Replicated
from clusterd.views.attributes import (
    STANDBY,
    attribute_documents,
    option_document,
)

methods = MethodGroup("Attributes")

DAMPEN_MAX = 86_400.0
_STANDBY_KINDS = (AttributeKind.PERMANENT, AttributeKind.TRANSIENT)
_TRUE = frozenset({"true", "on", "yes", "y", "1"})


@methods.request(
    "attributes",
    Role.READ,
    args="node? name? kind? deleted?",
    result="node index attributes",
)
async def list_attributes(context: RequestContext) -> Json:
    """List attributes, including dampened values that this node has not committed.

    With `deleted`, deleted attributes are listed too.
    """
    state = context.state()
    arguments = context.arguments
    name = arguments.optional_text("name")
    node = arguments.optional_text("node")
    is_filtered = arguments.optional_text("kind") is not None
    kind = _parse_kind(arguments).value if is_filtered else None
    found = [
        each
        for each in _attribute_documents(context, state)
        if name in (None, each["name"])
        and node in (None, each["node"])
        and kind in (None, each["kind"])
    ]
    if not arguments.flag("deleted"):
        found = [each for each in found if each["value"] is not None]
    return {
        "node": context.backend.live().node,
        "attributes": cast("list[Json]", found),
        "index": state.index,
    }


def _attribute_documents(
    context: RequestContext, state: Replicated
) -> list[AttributeDocument]:
    """Return all attributes, plus the cluster properties as cluster attributes."""
    live = context.backend.live()
    view = context.view(state)
    found = attribute_documents(state, live.dampened)
    configured = {name: value for each in options(view) for name, value in each.pairs}
    return [*(option_document(*pair) for pair in configured.items()), *found]


@methods.request(
    "attribute-set",
    Role.ADMIN,
    args="name value? kind? node? dampen? agent? dry_run?",
    result=CHANGE_RESULT,
)
async def set_attribute(context: RequestContext) -> Json:
    """Set an attribute; a null value deletes it.

    `kind` is `permanent` (the default), `transient`, `private`, `utilization`,
    `cluster`, `ticket` or `need`. `node` defaults to this node; `dampen` is in seconds.
    """
    return await commit_change(context, context.state(), _build_change(context))


def _build_change(context: RequestContext) -> Change:
    """Build the change for `attribute-set`. Raises RequestRefusedError."""
    state, arguments, live = context.state(), context.arguments, context.backend.live()
    _reject_cluster_property(context, state)
    _check_need(arguments, state)
    change = AttributeChange(
        node=_parse_node(arguments, state, live),
        name=_parse_name(arguments),
        kind=_parse_kind(arguments),
        value=_parse_value(arguments),
    )
    before = _current_values(change, state, live)
    if change.name == STANDBY and change.kind in _STANDBY_KINDS and not before:
        return _build_standby_change(
            change, context.request, state, context.backend.now_wall()
        )
    where = f" of {change.node}" if change.node else ""
    what = f"{change.kind.value} attribute {change.name}{where}"
    verb = "deleted" if change.value is None else f"set to {change.value}"
    if change.kind is AttributeKind.TICKET:
        what, verb = f"ticket {change.name}", change.value or "revoked"
    if before == (change.value,):
        return Change(summary=(f"{what} is already {verb}",))
    command = SetAttributes(
        changes=(change,),
        dampen=_parse_dampen(arguments),
        agent=arguments.optional_text("agent") or "",
        author=context.request.author,
        wall=context.backend.now_wall(),
    )
    return Change(commands=(command,), summary=(f"{what} {verb}",))


def _build_standby_change(
    change: AttributeChange, request: Request, state: Replicated, now_wall: float
) -> Change:
    """Translate the `standby` attribute into a standby hold, or its removal.

    As a hold it appears in `status`, together with the command that ends it.
    """
    if (change.value or "").lower() in _TRUE:
        args: dict[str, Json] = {
            "nodes": [change.node],
            "until_reboot": change.kind is AttributeKind.TRANSIENT,
            "override": ["last-home"],  # Pacemaker's tools have no such check.
        }
        return standby(replace(request, args=args), state, now_wall)
    clear = ClearHold(
        kind=HoldKind.STANDBY, node=change.node, author=request.author, wall=now_wall
    )
    return Change(commands=(clear,), summary=(f"standby of {change.node} ends",))


def _reject_cluster_property(context: RequestContext, state: Replicated) -> None:
    """Refuse to set a cluster property; only the configuration may do that."""
    if _parse_kind(context.arguments) is not AttributeKind.CLUSTER:
        return
    name = _parse_name(context.arguments)
    view = state.view(has_quorum=True, now_wall=context.backend.now_wall())
    if any(name == known for each in options(view) for known, _ in each.pairs):
        raise usage_error(
            f"{name} is a cluster property; set it with clusterctl config apply"
        )


def _check_need(arguments: Arguments, state: Replicated) -> None:
    """Refuse a `need` attribute for an unknown resource, or before log format 1."""
    if _parse_kind(arguments) is not AttributeKind.NEED:
        return
    known_resource(_parse_name(arguments).partition("/")[0], state)
    if state.format < FORMAT_1:
        raise not_finalized()


def _current_values(
    change: AttributeChange, state: Replicated, live: LocalView
) -> tuple[str | None, ...]:
    """Return the stored value as a 1-tuple; empty if unset or being dampened."""
    key = (change.node, change.name, change.kind)
    if any((each.node, each.name, each.kind) == key for each in live.dampened):
        return ()
    known = state.status.attributes
    return tuple(e.value for e in known if (e.node, e.name, e.kind) == key)


def _parse_node(arguments: Arguments, state: Replicated, live: LocalView) -> NodeName:
    if not _parse_kind(arguments).is_per_node:
        return NodeName("")
    name = arguments.optional_text("node") or live.node
    if any(each.name == name for each in state.configuration.nodes):
        return NodeName(name)
    return known_node(name, state)


def _parse_name(arguments: Arguments) -> str:
    name = arguments.text("name")
    if len(name) > NAME_MAX or not name.isprintable():
        raise usage_error(
            f"an attribute name must have 1 to {NAME_MAX} printable characters"
        )
    return name


def _parse_value(arguments: Arguments) -> str | None:
    value = arguments.optional_text("value")
    if value is not None and (len(value) > VALUE_MAX or "\0" in value):
        raise usage_error(
            f"an attribute value must have at most {VALUE_MAX} characters and no NUL"
            " byte"
        )
    return value


def _parse_kind(arguments: Arguments) -> AttributeKind:
    word = arguments.optional_text("kind") or AttributeKind.PERMANENT.value
    try:
        return AttributeKind(word)
    except ValueError:
        known = ", ".join(each.value for each in AttributeKind)
        raise usage_error(
            f'invalid attribute kind "{word}"; choose from {known}'
        ) from None


def _parse_dampen(arguments: Arguments) -> float | None:
    dampen = arguments.number("dampen")
    if dampen is not None and not 0 <= dampen <= DAMPEN_MAX:
        raise usage_error(f"`dampen` must be between 0 and {DAMPEN_MAX:.0f} seconds")
    return dampen
